variable "nodes" {
  description = "Nodes by name. With these five, any two nodes or any one region may fail."
  type        = map(object({ region = string, location = string, size = optional(string, "m6i.large"), availability_zone = optional(string) }))
  default = {
    iad-1 = { region = "na", location = "us-east-1" }
    iad-2 = { region = "na", location = "us-east-1" }
    fra-1 = { region = "eu", location = "eu-central-1" }
    fra-2 = { region = "eu", location = "eu-central-1" }
    sin-1 = { region = "ap", location = "ap-southeast-1" }
  }
}

variable "package" {
  description = "URL and SHA-256 of the Debian package."
  type        = object({ url = string, sha256 = string })
}

variable "zone" {
  description = "Host name for clients, such as play.example.com."
  type        = string
}

variable "email" {
  description = "E-mail address for Let's Encrypt. By setting it, you accept their terms of service."
  type        = string
}

variable "ssh_key" {
  description = "Your public SSH key."
  type        = string
}

variable "operators" {
  description = "IPv4 networks that may connect by SSH."
  type        = list(string)
}

variable "scrapers" {
  description = "IPv4 networks that may read metrics at port 7181. Default: none."
  type        = list(string)
  default     = []
}

variable "routing" {
  description = "How clients find the nearest node: nodes, route53 or accelerator."
  type        = string
  default     = "nodes"
}
