apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-settings
  labels: {{- include "trunkline.labels" . | nindent 4 }}
data:
  trunkline.yaml: | {{- toYaml .Values.settings | nindent 4 }}
---
# The DNS name for --join. It includes unready nodes, because the first nodes must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "trunkline.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "trunkline.selector" . | nindent 4 }}
  ports:
    - {name: node, port: 7947}
    - {name: gossip, port: 7946}
    - {name: gossip-udp, port: 7946, protocol: UDP}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "trunkline.labels" . | nindent 4 }}
  annotations: {{- toYaml .Values.service.annotations | nindent 4 }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.externalTrafficPolicy }}
  externalTrafficPolicy: {{ . }}
  {{- end }}
  selector: {{- include "trunkline.selector" . | nindent 4 }}
  {{- include "trunkline.checkQUICPort" . }}
  ports: {{- include "trunkline.servicePorts" . | nindent 4 }}
{{- if .Values.adminTokenSecret }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-admin
  labels: {{- include "trunkline.labels" . | nindent 4 }}
spec:
  selector: {{- include "trunkline.selector" . | nindent 4 }}
  ports:
    - {name: admin, port: 7180}
{{- end }}
---
# Kubernetes drains machines one node at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "trunkline.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "trunkline.selector" . | nindent 6 }}
