// Command hcloud is a stub of Hetzner's Terraform provider for `tofu test`, which needs only a schema to mock a provider.
// The schema follows the provider's documentation and covers only the arguments that the module uses.
package main

import (
	"github.com/hashicorp/terraform-plugin-sdk/v2/helper/schema"
	"github.com/hashicorp/terraform-plugin-sdk/v2/plugin"
)

type fields = map[string]*schema.Schema

func main() {
	var (
		required = &schema.Schema{Type: schema.TypeString, Required: true}
		text     = &schema.Schema{Type: schema.TypeString, Optional: true}
		number   = &schema.Schema{Type: schema.TypeInt, Optional: true}
		flag     = &schema.Schema{Type: schema.TypeBool, Optional: true}
	)
	set := func(of any) *schema.Schema { return &schema.Schema{Type: schema.TypeSet, Optional: true, Elem: of} }
	texts, numbers := set(&schema.Schema{Type: schema.TypeString}), set(&schema.Schema{Type: schema.TypeInt})
	provider := &schema.Provider{ResourcesMap: map[string]*schema.Resource{
		"hcloud_primary_ip": {Schema: fields{
			"name": required, "type": required, "location": text, "auto_delete": flag,
			"ip_address": {Type: schema.TypeString, Computed: true},
		}},
		"hcloud_firewall": {Schema: fields{
			"name": required,
			"rule": set(&schema.Resource{Schema: fields{"direction": required, "protocol": required, "port": text, "source_ips": texts}}),
		}},
		"hcloud_server": {Schema: fields{
			"name": required, "server_type": required, "image": required, "location": text, "user_data": text,
			"ssh_keys": texts, "firewall_ids": numbers, "shutdown_before_deletion": flag,
			"public_net": set(&schema.Resource{Schema: fields{"ipv4": number, "ipv4_enabled": flag, "ipv6_enabled": flag}}),
		}},
	}}
	plugin.Serve(&plugin.ServeOpts{ProviderFunc: func() *schema.Provider { return provider }})
}
