variable "nodes" {
  description = "Nodes by name. With these five, any two nodes or any one region may fail."
  type        = map(object({ region = string, location = string, size = optional(string, "b3-8") }))
  default = {
    bhs-1 = { region = "na", location = "BHS5" }
    bhs-2 = { region = "na", location = "BHS5" }
    gra-1 = { region = "eu", location = "GRA11" }
    gra-2 = { region = "eu", location = "GRA11" }
    sgp-1 = { region = "ap", location = "SGP1" }
  }
}

variable "package" {
  description = "URL and SHA-256 of the Debian package."
  type        = object({ url = string, sha256 = string })
}

variable "zone" {
  description = "Host name for clients, such as play.example.com. The nodes are its name servers."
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

variable "anycast" {
  description = "Anycast for DNS, as in ../../modules/node/variables.tf. Default: none."
  type        = any
  default     = null
}
