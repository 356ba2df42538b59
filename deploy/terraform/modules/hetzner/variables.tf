variable "name" {
  description = "Name of the resources that the nodes share."
  type        = string
  default     = "trunkline"
}

variable "nodes" {
  description = "Nodes by name: the region that clients and backends see, the cloud's location (such as fsn1), and the size of the machine."
  type        = map(object({ region = string, location = string, size = string }))
  nullable    = false
}

variable "image" {
  description = "Name of an image of Debian or Ubuntu with cloud-init."
  type        = string
  default     = "debian-13"
}

variable "ssh_keys" {
  description = "Names of the operators' SSH keys in the Hetzner project."
  type        = list(string)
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
