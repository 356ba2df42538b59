{{/* `helm upgrade --reuse-values` omits the defaults of values that are newer than the installed chart, so each may be absent. */}}

{{/*
Not empty if clients can reach the nodes only through an HTTP proxy, and the operator has configured none.
Other types of service can give a client from the internet a machine's private address, with which it could forge X-Forwarded-For.
These defaults are not in values.yaml, where proxy-protocol would change the meaning of an operator's proxy-from.
*/}}
{{- define "trunkline.behindIngress" -}}
{{- $s := .Values.settings -}}
{{- if and (eq .Values.service.type "ClusterIP") (eq (print $s.tls) "off") (not (index $s "proxy-from")) (not (index $s "proxy-protocol")) -}}
true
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
