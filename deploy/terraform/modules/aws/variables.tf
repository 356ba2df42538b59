variable "name" {
  description = "Name of the resources that the nodes share."
  type        = string
  default     = "trunkline"
}

variable "nodes" {
  description = "Nodes by name: the region that clients and backends see, the AWS region as location (such as eu-central-1), and the instance type as size. By default the nodes of a location take its availability zones in turn."
  type        = map(object({ region = string, location = string, size = string, availability_zone = optional(string) }))
  nullable    = false
  validation {
    condition     = length(var.nodes) > 0 && alltrue([for node in var.nodes : can(regex("^[a-z]+(-[a-z]+)+-[0-9]+$", node.location))])
    error_message = "List at least one node, and set each location to an AWS region such as eu-central-1."
  }
  validation {
    condition     = alltrue([for node in var.nodes : node.availability_zone == null || can(regex("^${node.location}[a-z]$", node.availability_zone))])
    error_message = "Use an availability_zone of the node's location, such as eu-central-1a."
  }
}

variable "routing" {
  description = "How clients find the nearest node: nodes (the nodes' own DNS), route53 (latency records) or accelerator (Global Accelerator)."
  type        = string
  default     = "nodes"
  nullable    = false
  validation {
    condition     = contains(["nodes", "route53", "accelerator"], var.routing)
    error_message = "Use nodes, route53 or accelerator."
  }
  validation {
    condition     = var.routing == "nodes" || can(regex("^([a-z0-9-]+\\.)+[a-z0-9-]+$", var.zone))
    error_message = "Route 53 serves the zone. Set zone to a lowercase name without a dot at its end, such as play.example.com."
  }
}

variable "image" {
  description = "Name of an image of Debian or Ubuntu with cloud-init. The newest match is used."
  type        = string
  default     = "debian-13-amd64-*"
}

variable "image_owner" {
  description = "AWS account that publishes the image. Default: Debian's."
  type        = string
  default     = "136693071363"
}

variable "disk_size" {
  description = "Size of each machine's encrypted disk, in GiB."
  type        = number
  default     = 30
}

variable "ssh_key" {
  description = "Public SSH key of the operator."
  type        = string
}

variable "ssh_user" {
  description = "Default user of the image, which may use sudo."
  type        = string
  default     = "admin"
}

variable "rules_per_group" {
  description = "Your account's quota of inbound rules per security group, which is also the maximum number of nodes. Apply a change before you add nodes."
  type        = number
  default     = 60
}

# ../node/variables.tf describes and checks the following variables.

variable "package" {
  type = any
}

variable "allow" {
  type = any
}

variable "zone" {
  type    = any
  default = null
}

variable "settings" {
  type    = any
  default = null
}
