# Turns settings into user data, firewall rules and DNS records. It has no provider, so it fits any cloud.
terraform {
  required_version = ">= 1.9"
}

locals {
  routers = var.anycast == null ? {} : var.anycast.routers

  settings = { for name, node in var.nodes : name => merge(
    {
      profile        = "multi-region"
      advertise-addr = node.address
      # List the addresses explicitly, because systemd-resolved holds port 53 on loopback.
      bind-addr = contains(keys(local.routers), name) ? [node.address, var.anycast.address] : [node.address]
    },
    var.zone == null ? {} : { dns-zone = var.zone },
    var.anycast == null ? {} : { dns-ns = "ns1=${var.anycast.address}" },
    var.settings,
    { node-id = name, region = node.region, data-dir = "/var/lib/trunkline" },
  ) }

  anycast_files = { for name, router in local.routers : name => {
    "/etc/bird/bird.conf" = templatefile("${path.module}/anycast/bird.conf.tftpl", {
      prefix      = var.anycast.prefix
      local_addr  = var.nodes[name].address
      local_as    = var.anycast.asn
      peer_addr   = router.address
      peer_as     = router.asn
      bgp_options = router.options
    })
    "/etc/default/trunkline-anycast"                = "ANYCAST_ADDR=${var.anycast.address}"
    "/etc/systemd/system/trunkline-anycast.service" = file("${path.module}/anycast/trunkline-anycast.service")
    "/usr/local/bin/trunkline-anycast"              = file("${path.module}/anycast/trunkline-anycast")
  } }

  # See docs/operations/ports-and-firewall.md. Sources have names, because the addresses of nodes are unknown during a plan.
  world = { world = "0.0.0.0/0" }
  allow = { for group, networks in var.allow : group => { for cidr in toset(networks) : cidr => cidr } }
  open = [
    { tcp = [443, 7148], udp = [443, 7149], from = local.world },
    { tcp = [53], udp = [53], from = var.zone == null ? {} : local.world },
    { tcp = [22], udp = [], from = local.allow.operators },
    { tcp = [7147], udp = [], from = local.allow.backends },
    { tcp = [7946, 7947], udp = [7946], from = merge(local.allow.nodes, { for name, node in var.nodes : name => "${node.address}/32" }) },
    { tcp = [179], udp = [3784, 4784], from = { for address in toset(values(local.routers)[*].address) : address => "${address}/32" } },
  ]

  # The nodes choose in the same order: the first node of each region, then the second ones.
  regions = { for name, node in var.nodes : node.region => name... }
  in_turn = flatten([for turn in range(4) : sort([for names in local.regions : names[turn] if turn < length(names)])])
  name_servers = var.anycast != null ? { ns1 = var.anycast.address } : {
    for i, name in local.in_turn : name => var.nodes[name].address if i < 4
  }
}
