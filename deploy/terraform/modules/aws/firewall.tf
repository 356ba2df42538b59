# By default AWS allows 60 inbound rules in a security group, and a prefix list counts as many rules as it can hold.
# So the ports between nodes have two groups, one for each protocol. Each has one rule, for the list of all nodes.
locals {
  groups     = ["services", "peers-tcp", "peers-udp"]
  peer_ports = [7946, 7947]
  peer_rules = { for rule in module.node.firewall : rule.protocol => rule... if contains(local.peer_ports, rule.port) }
  peers      = local.peer_rules.tcp[0].from
  service_rules = merge([for rule in module.node.firewall : {
    for source, cidr in rule.from : "${rule.protocol} ${rule.port} ${source}" => { protocol = rule.protocol, port = rule.port, cidr = cidr }
  } if !contains(local.peer_ports, rule.port)]...)
}

resource "aws_security_group" "nodes" {
  for_each = { for pair in setproduct(local.locations, local.groups) : join(" ", pair) => { location = pair[0], group = pair[1] } }
  region   = each.value.location
  vpc_id   = aws_vpc.nodes[each.value.location].id
  name     = "${var.name}-${each.value.group}"
}

resource "aws_ec2_managed_prefix_list" "peers" {
  for_each       = local.locations
  region         = each.key
  name           = "${var.name}-peers"
  address_family = "IPv4"
  max_entries    = var.rules_per_group

  dynamic "entry" {
    for_each = local.peers
    content {
      cidr        = entry.value
      description = entry.key
    }
  }

  lifecycle {
    precondition {
      condition     = max(length(local.peers), length(local.service_rules)) <= var.rules_per_group
      error_message = "The firewall needs ${length(local.peers)} rules for nodes and ${length(local.service_rules)} for other ports, and a security group holds ${var.rules_per_group}. Raise that quota at AWS, and set rules_per_group."
    }
  }
}

resource "aws_vpc_security_group_ingress_rule" "peers" {
  for_each          = { for pair in setproduct(local.locations, ["tcp", "udp"]) : join(" ", pair) => { location = pair[0], protocol = pair[1] } }
  region            = each.value.location
  security_group_id = aws_security_group.nodes["${each.value.location} peers-${each.value.protocol}"].id
  prefix_list_id    = aws_ec2_managed_prefix_list.peers[each.value.location].id
  ip_protocol       = each.value.protocol
  from_port         = min(local.peer_rules[each.value.protocol][*].port...)
  to_port           = max(local.peer_rules[each.value.protocol][*].port...)
}

resource "aws_vpc_security_group_ingress_rule" "services" {
  for_each = {
    for pair in setproduct(local.locations, keys(local.service_rules)) : join(" ", pair) => merge(local.service_rules[pair[1]], { location = pair[0] })
  }
  region            = each.value.location
  security_group_id = aws_security_group.nodes["${each.value.location} services"].id
  cidr_ipv4         = each.value.cidr
  ip_protocol       = each.value.protocol
  from_port         = each.value.port
  to_port           = each.value.port
}

resource "aws_vpc_security_group_egress_rule" "all" {
  for_each          = local.locations
  region            = each.key
  security_group_id = aws_security_group.nodes["${each.key} services"].id
  cidr_ipv4         = "0.0.0.0/0"
  ip_protocol       = "-1"
}
