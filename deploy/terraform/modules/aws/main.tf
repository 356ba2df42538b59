# One provider serves all locations, because each resource names its region.
terraform {
  required_providers {
    aws = { source = "hashicorp/aws", version = "~> 6.46" }
  }
}

locals {
  nodes_in  = { for name, node in var.nodes : node.location => name... }
  locations = toset(keys(local.nodes_in))
  addresses = { for name, ip in aws_eip.node : name => ip.public_ip }
}

module "node" {
  source = "../node"
  nodes = { for name, node in var.nodes : name => {
    region          = node.region
    address         = local.addresses[name]
    private_address = aws_network_interface.node[name].private_ip
  } }
  package = var.package
  zone    = local.route53 ? null : var.zone
  # With public-url, discovery names each region as REGION.ZONE.
  settings = merge(local.route53 ? { public-url = "https://${var.zone}" } : {}, var.settings)
  allow    = var.allow
}

data "aws_ami" "image" {
  for_each    = local.locations
  region      = each.key
  owners      = [var.image_owner]
  most_recent = true
  filter {
    name   = "name"
    values = [var.image]
  }
}

resource "aws_key_pair" "operator" {
  for_each   = local.locations
  region     = each.key
  key_name   = var.name
  public_key = trimspace(var.ssh_key)
}

# The interface and both addresses exist before the machine, and stay when the machine is replaced.
resource "aws_network_interface" "node" {
  for_each        = var.nodes
  region          = each.value.location
  subnet_id       = aws_subnet.nodes[local.zone_of[each.key]].id
  security_groups = [for group in local.groups : aws_security_group.nodes["${each.value.location} ${group}"].id]
  tags            = { Name = "${var.name}-${each.key}" }

  lifecycle {
    ignore_changes = [region, subnet_id]
    postcondition {
      condition     = self.region == each.value.location
      error_message = "The node ${each.key} cannot move. Add a node with another name in ${each.value.location}, and remove this one."
    }
    postcondition {
      condition     = each.value.availability_zone == null || self.subnet_id == aws_subnet.nodes[local.zone_of[each.key]].id
      error_message = "The node ${each.key} cannot move. Add a node with another name in ${local.zone_of[each.key]}, and remove this one."
    }
  }
}

resource "aws_eip" "node" {
  for_each          = var.nodes
  region            = each.value.location
  domain            = "vpc"
  network_interface = aws_network_interface.node[each.key].id
  tags              = { Name = "${var.name}-${each.key}" }
  depends_on        = [aws_route.internet]
}

# nodes.sh finds machines by the name of this resource.
resource "aws_instance" "trunkline" {
  for_each      = var.nodes
  region        = each.value.location
  ami           = data.aws_ami.image[each.value.location].id
  instance_type = each.value.size
  key_name      = aws_key_pair.operator[each.value.location].key_name
  user_data     = module.node.user_data[each.key]
  tags          = { Name = "${var.name}-${each.key}" }
  depends_on    = [aws_vpc_security_group_egress_rule.all] # the user data downloads the package

  primary_network_interface {
    network_interface_id = aws_network_interface.node[each.key].id
  }

  root_block_device {
    encrypted   = true
    volume_type = "gp3"
    volume_size = var.disk_size
  }

  metadata_options {
    http_endpoint               = "enabled" # cloud-init reads the user data there
    http_tokens                 = "required"
    http_put_response_hop_limit = 1
  }

  # Each of these changes would stop all nodes at once. `nodes.sh replace` applies them to one machine at a time.
  lifecycle {
    ignore_changes = [user_data, ami, instance_type, key_name, root_block_device]
  }
}
