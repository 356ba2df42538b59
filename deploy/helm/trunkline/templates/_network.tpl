{{/* `helm upgrade --reuse-values` omits the defaults of values that are newer than the installed chart, so each may be absent. */}}

{{/*
Fails if the running nodes trust every pod as a proxy, as in the chart of 0.8.0, and the values name no proxy. All clients behind an Ingress
would suddenly share the limits of one address.
*/}}
{{- define "trunkline.checkProxies" -}}
{{- if not (index .Values.settings "proxy-from") -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name -}}
{{- range (index .spec.template.spec.containers 0).args -}}
{{- if eq (print .) "--proxy-from=private" -}}
{{- fail "the chart trusts no proxy by default: set settings.proxy-from to the network of your Ingress controller, or to none, and settings.proxy-protocol to none" -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The port of --metrics-addr, or nothing. */}}
{{- define "trunkline.metricsPort" -}}
{{- with .Values.metrics -}}
{{- if or .networks .namespaces -}}
{{ .port | default 7181 }}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The ports of the service for clients and backends, as a list. */}}
{{- define "trunkline.servicePorts" -}}
{{- $service := .Values.service -}}
{{- $hasTLS := ne (print .Values.settings.tls) "off" -}}
{{ toYaml $service.ports }}
{{- if $service.udp }}
{{- if not (or $hasTLS (index .Values.settings "insecure-udp")) }}
{{- fail "service.udp needs TLS at the nodes: set settings.tls to \"on\" and give them a certificate" }}
{{- end }}
{{- range $service.ports }}
{{- if and $hasTLS (eq (print .name) "clients") }}
- {name: quic, protocol: UDP, port: {{ .port }}, targetPort: {{ .targetPort | default .port }}}
{{- end }}
{{- end }}
- {name: udp, protocol: UDP, port: {{ $service.udpPort | default 7149 }}}
{{- end }}
{{- end -}}

{{/*
Fails if an upgrade would add, move or remove the QUIC port. A client-side patch, as in Helm 3, identifies a port by its number alone,
and would silently replace the TCP port for clients.
*/}}
{{- define "trunkline.checkQUICPort" -}}
{{- with lookup "v1" "Service" .Release.Namespace .Release.Name -}}
{{- $has := "" }}{{ range .spec.ports }}{{ if eq (print .name) "quic" }}{{ $has = print .port }}{{ end }}{{ end -}}
{{- $wants := "" }}{{ range include "trunkline.servicePorts" $ | fromYamlArray }}{{ if eq (print .name) "quic" }}{{ $wants = print .port }}{{ end }}{{ end -}}
{{- if ne $has $wants -}}
{{- fail (printf "an upgrade cannot safely change the QUIC port of a service: run 'kubectl -n %s delete service %s', and upgrade again; a load balancer may get a new address" $.Release.Namespace $.Release.Name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
