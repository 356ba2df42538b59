# Route 53 allows one latency record for each AWS region. So each one is an alias for the weighted records of that location's nodes.
locals {
  route53       = var.routing != "nodes"
  checked_nodes = { for name, node in var.nodes : name => node if local.route53 }
  latency_nodes = { for name, node in var.nodes : name => node if var.routing == "route53" }
}

resource "aws_route53_zone" "clients" {
  count = local.route53 ? 1 : 0
  name  = var.zone
}

resource "aws_route53_health_check" "node" {
  for_each          = local.checked_nodes
  type              = "HTTPS"
  ip_address        = local.addresses[each.key]
  port              = 443
  resource_path     = "/readyz"
  fqdn              = var.zone
  enable_sni        = true
  request_interval  = 10
  failure_threshold = 2
  tags              = { Name = "${var.name}-${each.key}" }
}

# REGION.ZONE is for clients that measure. LOCATION.location.ZONE is the target of a latency record.
resource "aws_route53_record" "node" {
  for_each = merge(
    { for name, node in local.checked_nodes : "${name} region" => { node = name, label = node.region } },
    { for name, node in local.latency_nodes : "${name} location" => { node = name, label = "${node.location}.location" } },
  )
  zone_id         = aws_route53_zone.clients[0].zone_id
  name            = "${each.value.label}.${var.zone}"
  type            = "A"
  ttl             = 30
  records         = [local.addresses[each.value.node]]
  set_identifier  = each.value.node
  health_check_id = aws_route53_health_check.node[each.value.node].id

  weighted_routing_policy {
    weight = 1
  }
}

resource "aws_route53_record" "nearest" {
  for_each       = toset([for node in local.latency_nodes : node.location])
  zone_id        = aws_route53_zone.clients[0].zone_id
  name           = var.zone
  type           = "A"
  set_identifier = each.key

  alias {
    zone_id                = aws_route53_zone.clients[0].zone_id
    name                   = aws_route53_record.node["${local.nodes_in[each.key][0]} location"].name
    evaluate_target_health = true
  }

  latency_routing_policy {
    region = each.key
  }
}
