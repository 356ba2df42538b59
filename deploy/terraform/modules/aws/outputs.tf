output "addresses" {
  description = "Public address of each node."
  value       = local.addresses
}

output "delegation" {
  description = "Records to add to the parent zone."
  value = !local.route53 ? module.node.delegation : join("", [
    for server in aws_route53_zone.clients[0].name_servers : "${var.zone}. 3600 IN NS ${trimsuffix(server, ".")}.\n"
  ])
}

output "machines" {
  description = "Machine of each node, for nodes.sh."
  value       = { for name, machine in aws_instance.trunkline : name => { id = machine.id, address = local.addresses[name], user = var.ssh_user } }
}

output "anycast_addresses" {
  description = "Addresses of Global Accelerator, if routing is accelerator."
  value       = flatten(aws_globalaccelerator_accelerator.clients[*].ip_sets[*].ip_addresses)
}
