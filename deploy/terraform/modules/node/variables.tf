variable "nodes" {
  description = "Nodes by name: the region and the public IPv4 address of each. Behind one-to-one NAT, private_address is the address on its network interface."
  type        = map(object({ region = string, address = string, private_address = optional(string) }))
  nullable    = false
  validation {
    condition = alltrue([
      for label in concat(keys(var.nodes), values(var.nodes)[*].region) : can(regex("^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$", label))
    ])
    error_message = "Names of nodes and regions are DNS labels. Use up to 63 lowercase letters, digits and dashes."
  }
  validation {
    condition     = alltrue([for node in var.nodes : node.private_address == null || can(cidrnetmask("${node.private_address}/32"))])
    error_message = "Set private_address to an IPv4 address such as 10.0.0.4, or omit it."
  }
}

variable "package" {
  description = "URL and SHA-256 of the Debian package, which machines download."
  type        = object({ url = string, sha256 = string })
  nullable    = false
  validation {
    condition     = can(regex("^https?://[^'\\s]+$", var.package.url)) && can(regex("^[0-9a-f]{64}$", var.package.sha256))
    error_message = "Set url to the HTTP or HTTPS URL of a .deb file, and sha256 to its 64 digits in SHA256SUMS."
  }
}

variable "zone" {
  description = "DNS zone that the nodes serve, such as play.example.com. Default: none."
  type        = string
  default     = null
  validation {
    condition     = var.zone == null || can(regex("^([a-z0-9-]+\\.)+[a-z0-9-]+$", var.zone))
    error_message = "Use a lowercase name without a dot at its end, such as play.example.com."
  }
}

variable "settings" {
  description = "Extra settings for every node (see docs/reference/configuration.md). They are stored in user data and in the Terraform state."
  type        = any
  default     = {}
  nullable    = false
  validation {
    condition     = length(setintersection(keys(var.settings), ["node-id", "region", "data-dir", "dns-zone", "join", "key-file", "bootstrap-expect"])) == 0
    error_message = "Remove node-id, region, data-dir, dns-zone, join, key-file and bootstrap-expect. The module and nodes.sh set them."
  }
  validation {
    condition     = !contains(keys(var.settings), "metrics-addr")
    error_message = "Remove metrics-addr, and list the networks of your scrapers in allow.metrics."
  }
}

variable "allow" {
  description = "IPv4 networks that may connect: operators by SSH, backends, scrapers of metrics, and nodes that are managed elsewhere."
  type = object({
    operators = list(string)
    backends  = optional(list(string), ["0.0.0.0/0"])
    metrics   = optional(list(string), [])
    nodes     = optional(list(string), [])
  })
  nullable = false
  validation {
    condition     = length(var.allow.operators) > 0 && alltrue([for cidr in flatten(values(var.allow)) : can(cidrnetmask(cidr))])
    error_message = "Use IPv4 networks such as 192.0.2.1/32, and at least one for operators: nodes.sh needs SSH."
  }
}

variable "anycast" {
  description = "Anycast address for DNS, its block, your AS number, and the BGP router of each node that announces it. See docs/operations/anycast.md."
  type = object({
    address = string
    prefix  = string
    asn     = number
    routers = map(object({ address = string, asn = number, options = optional(string, "") }))
  })
  default = null
  validation {
    condition     = var.anycast == null || var.zone != null
    error_message = "The anycast address is for DNS. Set zone too."
  }
  validation {
    condition     = var.anycast == null || try(cidrsubnet("${var.anycast.address}/${split("/", var.anycast.prefix)[1]}", 0, 0) == var.anycast.prefix, false)
    error_message = "Use an address inside the prefix, such as 203.0.113.53 in 203.0.113.0/24."
  }
  validation {
    condition     = var.anycast == null || try(length(var.anycast.routers) > 0 && length(setsubtract(keys(var.anycast.routers), keys(var.nodes))) == 0, false)
    error_message = "Use names of nodes as the keys of routers, at least one."
  }
}
