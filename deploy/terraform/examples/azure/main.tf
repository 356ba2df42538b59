# Three nodes on Azure, in the subscription in ARM_SUBSCRIPTION_ID. See ../../README.md for the steps.
terraform {
  required_providers {
    azurerm = { source = "hashicorp/azurerm", version = "~> 4.74" }
  }
}

provider "azurerm" {
  features {}
}

variable "package" { type = object({ url = string, sha256 = string }) }
variable "zone" { type = string }
variable "email" { type = string }
variable "ssh_key" { type = string }
variable "operators" { type = list(string) }
variable "scrapers" { default = [] }
variable "nodes" {
  type = map(object({ region = string, location = string, size = optional(string, "Standard_D2s_v5") }))
  default = {
    iad-1 = { region = "na", location = "eastus" }
    fra-1 = { region = "eu", location = "germanywestcentral" }
    sin-1 = { region = "ap", location = "southeastasia" }
  }
}

locals {
  locations = toset(values(var.nodes)[*].location)
}

module "node" {
  source = "../../modules/node"
  nodes = { for name, node in var.nodes : name => {
    region          = node.region
    address         = azurerm_public_ip.node[name].ip_address
    private_address = azurerm_network_interface.node[name].private_ip_address
  } }
  package  = var.package
  zone     = var.zone
  allow    = { operators = var.operators, metrics = var.scrapers }
  settings = { acme-domain = [var.zone, "*.${var.zone}"], acme-email = var.email }
}

resource "azurerm_resource_group" "nodes" {
  for_each = local.locations
  name     = "trunkline-${each.key}"
  location = each.key
}

resource "azurerm_virtual_network" "nodes" {
  for_each            = local.locations
  name                = "trunkline"
  location            = each.key
  resource_group_name = azurerm_resource_group.nodes[each.key].name
  address_space       = ["10.0.0.0/24"]
  subnet {
    name             = "nodes"
    address_prefixes = ["10.0.0.0/24"]
  }
}

resource "azurerm_public_ip" "node" {
  for_each            = var.nodes
  name                = each.key
  location            = each.value.location
  resource_group_name = azurerm_resource_group.nodes[each.value.location].name
  allocation_method   = "Static"
}

resource "azurerm_network_interface" "node" {
  for_each            = var.nodes
  name                = each.key
  location            = each.value.location
  resource_group_name = azurerm_resource_group.nodes[each.value.location].name
  ip_configuration {
    name                          = "primary"
    subnet_id                     = one(azurerm_virtual_network.nodes[each.value.location].subnet).id
    private_ip_address_allocation = "Dynamic" # the interface keeps it until it is deleted
    public_ip_address_id          = azurerm_public_ip.node[each.key].id
  }
}

resource "azurerm_network_security_group" "nodes" {
  for_each            = local.locations
  name                = "trunkline"
  location            = each.key
  resource_group_name = azurerm_resource_group.nodes[each.key].name
  dynamic "security_rule" {
    for_each = module.node.firewall
    content {
      name                       = "${security_rule.value.protocol}-${security_rule.value.port}"
      priority                   = 100 + security_rule.key
      direction                  = "Inbound"
      access                     = "Allow"
      protocol                   = title(security_rule.value.protocol)
      source_address_prefixes    = values(security_rule.value.from)
      source_port_range          = "*"
      destination_address_prefix = "*"
      destination_port_range     = security_rule.value.port
    }
  }
}

resource "azurerm_network_interface_security_group_association" "node" {
  for_each                  = var.nodes
  network_interface_id      = azurerm_network_interface.node[each.key].id
  network_security_group_id = azurerm_network_security_group.nodes[each.value.location].id
}

# nodes.sh finds machines by the name of this resource.
resource "azurerm_linux_virtual_machine" "trunkline" {
  for_each              = var.nodes
  name                  = each.key
  location              = each.value.location
  resource_group_name   = azurerm_resource_group.nodes[each.value.location].name
  size                  = each.value.size
  network_interface_ids = [azurerm_network_interface.node[each.key].id]
  custom_data           = base64encode(module.node.user_data[each.key])
  admin_username        = "debian"

  admin_ssh_key {
    username   = "debian"
    public_key = var.ssh_key
  }

  source_image_reference {
    publisher = "Debian"
    offer     = "debian-13"
    sku       = "13-gen2"
    version   = "latest"
  }

  os_disk {
    caching              = "ReadWrite"
    storage_account_type = "Premium_LRS"
  }

  # `nodes.sh replace` applies these changes to one machine at a time.
  lifecycle {
    ignore_changes = [custom_data, size, admin_ssh_key, source_image_reference]
  }
}

output "addresses" { value = { for name, ip in azurerm_public_ip.node : name => ip.ip_address } }
output "delegation" { value = module.node.delegation }
output "machines" {
  value = { for name, machine in azurerm_linux_virtual_machine.trunkline : name => {
    id = machine.virtual_machine_id, address = azurerm_public_ip.node[name].ip_address, user = machine.admin_username
  } }
}
