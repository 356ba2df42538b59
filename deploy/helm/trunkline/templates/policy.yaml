{{- with $metricsPort := include "trunkline.metricsPort" . }}
{{- if ne (print $.Values.metrics.networkPolicy) "false" }}
# A policy closes every port that it does not list, so this one lists all ports that the chart offers.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $.Release.Name }}
  labels: {{- include "trunkline.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "trunkline.selector" $ | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: {{ $metricsPort }}
      from:
        {{- range $.Values.metrics.networks }}
        - ipBlock: {cidr: {{ quote . }}}
        {{- end }}
        {{- range $.Values.metrics.namespaces }}
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ quote . }}}}
        {{- end }}
    - from:
        - podSelector:
            matchLabels: {{- include "trunkline.selector" $ | nindent 14 }}
    - ports:
        {{- range include "trunkline.servicePorts" $ | fromYamlArray }}
        - {protocol: {{ .protocol | default "TCP" }}, port: {{ .targetPort | default .port }}}
        {{- end }}
        {{- if $.Values.adminTokenSecret }}
        - {protocol: TCP, port: 7180}
        {{- end }}
{{- end }}
{{- end }}
