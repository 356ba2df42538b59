# Three nodes on Google Cloud, in the default network of the project in GOOGLE_PROJECT. See ../../README.md for the steps.
terraform {
  required_providers {
    google = { source = "hashicorp/google", version = "~> 7.33" }
  }
}

variable "package" { type = object({ url = string, sha256 = string }) }
variable "zone" { type = string }
variable "email" { type = string }
variable "ssh_key" { type = string }
variable "operators" { type = list(string) }
variable "scrapers" { default = [] }
variable "nodes" {
  type = map(object({ region = string, location = string, size = optional(string, "e2-standard-2") }))
  default = {
    iad-1 = { region = "na", location = "us-east4-a" }
    fra-1 = { region = "eu", location = "europe-west3-a" }
    sin-1 = { region = "ap", location = "asia-southeast1-a" }
  }
}

module "node" {
  source = "../../modules/node"
  nodes = { for name, node in var.nodes : name => {
    region          = node.region
    address         = google_compute_address.public[name].address
    private_address = google_compute_address.private[name].address
  } }
  package  = var.package
  zone     = var.zone
  allow    = { operators = var.operators, metrics = var.scrapers }
  settings = { acme-domain = [var.zone, "*.${var.zone}"], acme-email = var.email }
}

resource "google_compute_address" "public" {
  for_each = var.nodes
  name     = "trunkline-${each.key}"
  region   = regex("^(.+)-[a-z]$", each.value.location)[0]
}

resource "google_compute_address" "private" {
  for_each     = var.nodes
  name         = "trunkline-${each.key}-private"
  region       = google_compute_address.public[each.key].region
  address_type = "INTERNAL"
  subnetwork   = "default"
}

resource "google_compute_firewall" "open" {
  for_each      = { for rule in module.node.firewall : "${rule.protocol}-${rule.port}" => rule }
  name          = "trunkline-${each.key}"
  network       = "default"
  priority      = 900
  target_tags   = ["trunkline"]
  source_ranges = values(each.value.from)
  allow {
    protocol = each.value.protocol
    ports    = [each.value.port]
  }
}

# The default network has rules of its own, such as SSH from everywhere.
resource "google_compute_firewall" "closed" {
  name          = "trunkline-closed"
  network       = "default"
  priority      = 901
  target_tags   = ["trunkline"]
  source_ranges = ["0.0.0.0/0"]
  deny { protocol = "tcp" }
  deny { protocol = "udp" }
}

# nodes.sh finds machines by the name of this resource.
resource "google_compute_instance" "trunkline" {
  for_each     = var.nodes
  name         = "trunkline-${each.key}"
  zone         = each.value.location
  machine_type = each.value.size
  tags         = ["trunkline"]
  metadata = {
    enable-oslogin = "FALSE" # OS Login would ignore the key
    ssh-keys       = "trunkline-admin:${trimspace(var.ssh_key)}"
    # Google runs this script at every boot. A second run would overwrite the settings that nodes.sh has added.
    startup-script = "#!/bin/sh\n[ ! -e /var/lib/trunkline-setup.status ] || exit 0\n${module.node.user_data[each.key]}"
  }

  boot_disk {
    initialize_params {
      image = "debian-cloud/debian-13"
      type  = "pd-balanced"
      size  = 30
    }
  }

  network_interface {
    network    = "default"
    network_ip = google_compute_address.private[each.key].address
    access_config { nat_ip = google_compute_address.public[each.key].address }
  }

  # `nodes.sh replace` applies these changes to one machine at a time.
  lifecycle {
    ignore_changes = [metadata, machine_type, boot_disk]
  }
}

output "addresses" { value = { for name, ip in google_compute_address.public : name => ip.address } }
output "delegation" { value = module.node.delegation }
output "machines" {
  value = { for name, machine in google_compute_instance.trunkline : name => {
    id = machine.instance_id, address = google_compute_address.public[name].address, user = "trunkline-admin"
  } }
}
