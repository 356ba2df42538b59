variable "name" {
  description = "Name of the resources that the nodes share."
  type        = string
  default     = "trunkline"
}

variable "nodes" {
  description = "Nodes by name: the region that clients and backends see, the cloud's location (such as GRA11), and the size of the machine."
  type        = map(object({ region = string, location = string, size = string }))
  nullable    = false
}

variable "image" {
  description = "Name of an image of Debian or Ubuntu with cloud-init."
  type        = string
  default     = "Debian 13"
}

variable "network" {
  description = "Name of the public network, the same in every location. Machines attach to it directly."
  type        = string
  default     = "Ext-Net"
}

variable "ssh_key" {
  description = "Public SSH key of the operator."
  type        = string
}

variable "ssh_user" {
  description = "Default user of the image, which may use sudo."
  type        = string
  default     = "debian"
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

variable "anycast" {
  type    = any
  default = null
}
