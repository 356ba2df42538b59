# Five nodes in three AWS regions. See ../../aws.md for the steps.
provider "aws" {
  region = "us-east-1" # for the calls that belong to no node
}

locals {
  # A wildcard certificate needs the nodes' own DNS.
  subdomains = var.routing == "nodes" ? ["*"] : distinct(values(var.nodes)[*].region)
}

module "trunkline" {
  source  = "../../modules/aws"
  nodes   = var.nodes
  package = var.package
  zone    = var.zone
  routing = var.routing
  ssh_key = var.ssh_key
  allow   = { operators = var.operators, metrics = var.scrapers }
  settings = {
    acme-domain = concat([var.zone], formatlist("%s.${var.zone}", local.subdomains))
    acme-email  = var.email
  }
}

output "addresses" { value = module.trunkline.addresses }
output "anycast_addresses" { value = module.trunkline.anycast_addresses }
output "delegation" { value = module.trunkline.delegation }
output "machines" { value = module.trunkline.machines }
