variables {
  package = { url = "https://example.com/trunkline.deb", sha256 = "0000000000000000000000000000000000000000000000000000000000000000" }
  allow   = { operators = ["198.51.100.0/24"], nodes = ["198.51.100.9/32"] }
  zone    = "play.example.com"
  nodes = {
    a-1 = { region = "eu", address = "192.0.2.1" }
    a-2 = { region = "eu", address = "192.0.2.2" }
    a-3 = { region = "eu", address = "192.0.2.3" }
    b-1 = { region = "na", address = "192.0.2.4" }
    c-1 = { region = "ap", address = "192.0.2.5" }
  }
}

run "firewall_and_delegation" {
  assert {
    condition     = toset([for rule in output.firewall : rule.port if contains(values(rule.from), "0.0.0.0/0")]) == toset([53, 443, 7147, 7148, 7149])
    error_message = "Only the ports for resolvers, clients and backends are public."
  }
  assert {
    condition     = [for rule in output.firewall : length(rule.from) if rule.port >= 7946] == [6, 6, 6]
    error_message = "The five nodes and the one in allow.nodes reach the ports between nodes."
  }
  assert {
    condition     = join(" ", flatten(regexall("NS ([^.]+)", output.delegation))) == "a-1 a-2 b-1 c-1"
    error_message = "There are four name servers, and every region has one."
  }
}

run "defaults" {
  assert {
    condition     = strcontains(output.user_data["a-1"], "\"bind-addr\":\n- \"192.0.2.1\"\n")
    error_message = "Without NAT the node binds its public address."
  }
  assert {
    condition     = !contains(output.firewall[*].port, 7181) && !strcontains(output.user_data["a-1"], ":7181")
    error_message = "The port for metrics is off."
  }
}

run "behind_nat" {
  variables {
    nodes = { a-1 = { region = "eu", address = "192.0.2.1", private_address = "10.0.0.4" } }
  }
  assert {
    condition     = strcontains(output.user_data["a-1"], "\"advertise-addr\": \"192.0.2.1\"\n\"bind-addr\":\n- \"10.0.0.4\"\n")
    error_message = "The node binds the private address, and advertises the public one."
  }
  assert {
    condition     = !strcontains(jsonencode([output.firewall, output.delegation]), "10.0.0.4")
    error_message = "Other machines see only the public address."
  }
}

run "metrics_and_own_admin_address" {
  variables {
    allow    = { operators = ["198.51.100.0/24"], metrics = ["198.51.100.8/32"] }
    settings = { admin-addr = "localhost:7180" }
  }
  assert {
    condition     = flatten([for rule in output.firewall : values(rule.from) if rule.port == 7181]) == ["198.51.100.8/32"] && strcontains(output.user_data["a-1"], "0.0.0.0:7181")
    error_message = "Only the scrapers reach the port for metrics."
  }
  assert {
    condition     = !strcontains(output.user_data["a-1"], "admin.sock")
    error_message = "The setting admin-addr replaces the socket."
  }
}

run "no_zone" {
  variables { zone = null }
  assert {
    condition     = output.delegation == "" && !contains(output.firewall[*].port, 53) && !strcontains(output.user_data["a-1"], "dns-zone")
    error_message = "DNS is off without a zone."
  }
}

run "anycast" {
  variables {
    anycast = { address = "203.0.113.53", prefix = "203.0.113.0/24", asn = 64501, routers = { a-1 = { address = "192.0.2.254", asn = 64500 } } }
  }
  assert {
    condition     = join(" ", flatten(regexall("IN A (.+)", output.delegation))) == "192.0.2.1 192.0.2.4 203.0.113.53"
    error_message = "The zone is delegated to the anycast address, and to two nodes in different regions."
  }
  assert {
    condition     = strcontains(output.user_data["c-1"], "a-1=192.0.2.1,b-1=192.0.2.4,ns1=203.0.113.53")
    error_message = "The nodes serve the same name servers."
  }
  assert {
    condition     = [for name, text in output.user_data : name if strcontains(text, "127.0.0.1:7181") && strcontains(text, "ADMIN_PORT=7181")] == ["a-1"]
    error_message = "The anycast service has a port for /readyz."
  }
  assert {
    condition     = [for rule in output.firewall : rule.port if contains(values(rule.from), "192.0.2.254/32")] == [179, 3784, 4784]
    error_message = "The router reaches BGP and BFD."
  }
  assert {
    condition     = [for name, text in output.user_data : name if strcontains(text, "bird")] == ["a-1"]
    error_message = "Only a node with a router gets BIRD."
  }
  assert {
    condition     = length(output.user_data["a-1"]) < 16384
    error_message = "Some clouds limit user data to 16 KiB."
  }
}

run "bad_values_are_rejected" {
  command = plan
  variables {
    nodes    = { "Edge 1" = { region = "eu", address = "192.0.2.1" } }
    package  = { url = "dist/trunkline.deb", sha256 = "00" }
    zone     = "play.example.com."
    settings = { join = "an invite" }
    allow    = { operators = ["198.51.100.1"] }
  }
  expect_failures = [var.nodes, var.package, var.zone, var.settings, var.allow]
}

run "bad_private_address_and_metrics_addr_are_rejected" {
  command = plan
  variables {
    nodes    = { a-1 = { region = "eu", address = "192.0.2.1", private_address = "10.0.0.0/24" } }
    settings = { metrics-addr = ":9000" }
  }
  expect_failures = [var.nodes, var.settings]
}

run "anycast_address_outside_the_prefix_is_rejected" {
  command = plan
  variables {
    anycast = { address = "203.0.114.53", prefix = "203.0.113.0/24", asn = 64501, routers = { a-1 = { address = "192.0.2.254", asn = 64500 } } }
  }
  expect_failures = [var.anycast]
}
