# Five nodes in three OpenStack regions, using OVHcloud's names. See ../../README.md for the steps.
module "trunkline" {
  source  = "../../modules/openstack"
  nodes   = var.nodes
  package = var.package
  zone    = var.zone
  anycast = var.anycast
  ssh_key = var.ssh_key
  allow   = { operators = var.operators, metrics = var.scrapers }
  settings = {
    acme-domain = [var.zone, "*.${var.zone}"]
    acme-email  = var.email
  }
}

output "addresses" { value = module.trunkline.addresses }
output "delegation" { value = module.trunkline.delegation }
output "machines" { value = module.trunkline.machines }
