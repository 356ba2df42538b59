{{- $metricsPort := include "trunkline.metricsPort" . -}}
{{- include "trunkline.checkProxies" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "trunkline.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ .Release.Name }}-nodes
  # The first nodes wait for each other.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "trunkline.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "trunkline.labels" . | nindent 8 }}
      annotations:
        # Nodes read their settings only at startup, so a change must restart them.
        trunkline/settings: {{ toJson .Values.settings | sha256sum }}
        {{- with $metricsPort }}
        prometheus.io/scrape: "true"
        prometheus.io/port: {{ quote . }}
        {{- end }}
    spec:
      # The node would mistake service variables such as TRUNKLINE_PORT for settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        # The default policy makes the secrets group-readable on every start, and the node rejects such files.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: key
          image: {{ .Values.copyImage }}
          command: [sh, -euc, 'umask 077; [ -e /data/cluster.key ] || { cat /key/cluster.key >/data/new.key; mv /data/new.key /data/cluster.key; }']
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: key, mountPath: /key, readOnly: true}
      containers:
        - name: trunkline
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - serve
            - --config=/etc/trunkline/trunkline.yaml
            - --data-dir=/var/lib/trunkline/node
            - --key-file=/var/lib/trunkline/cluster.key
            - --join={{ .Release.Name }}-nodes
            - --bootstrap-expect={{ .Values.bootstrapExpect }}
            {{- with $metricsPort }}
            - --metrics-addr=:{{ . }}
            {{- end }}
            {{- if .Values.adminTokenSecret }}
            - --admin-addr=:7180
            {{- end }}
          {{- with $metricsPort }}
          ports:
            - {name: metrics, containerPort: {{ . }}}
          {{- end }}
          env:
            - name: TRUNKLINE_NODE_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: TRUNKLINE_ADVERTISE_ADDR
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            {{- if .Values.adminTokenSecret }}
            # The commands of `kubectl exec` read this variable too.
            - {name: TRUNKLINE_ADMIN_TOKEN_FILE, value: /etc/trunkline-admin/token}
            {{- end }}
          readinessProbe:
            httpGet: {path: /readyz, port: {{ .Values.probes.port }}, scheme: {{ .Values.probes.scheme }}}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /livez, port: {{ .Values.probes.port }}, scheme: {{ .Values.probes.scheme }}}
            initialDelaySeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: *restricted
          volumeMounts:
            - {name: data, mountPath: /var/lib/trunkline}
            - {name: settings, mountPath: /etc/trunkline, readOnly: true}
            {{- if .Values.adminTokenSecret }}
            - {name: admin, mountPath: /etc/trunkline-admin, readOnly: true}
            {{- end }}
            {{- range $i, $name := .Values.secrets }}
            - {name: secret-{{ $i }}, mountPath: /etc/trunkline-secrets/{{ $name }}, readOnly: true}
            {{- end }}
      # Machines are no second spread constraint, because the scheduler would ignore both on machines without a zone.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "trunkline.selector" . | nindent 20 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: {{ .Values.zoneSpread | default "ScheduleAnyway" }}
          labelSelector:
            matchLabels: {{- include "trunkline.selector" . | nindent 14 }}
      nodeSelector: {{- toYaml .Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml .Values.tolerations | nindent 8 }}
      volumes:
        - name: key
          secret: {secretName: {{ .Values.keySecret }}}
        - name: settings
          configMap: {name: {{ .Release.Name }}-settings}
        # The node accepts a secret of root with the mode 0440, which is 288.
        {{- with .Values.adminTokenSecret }}
        - name: admin
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
        {{- range $i, $name := .Values.secrets }}
        - name: secret-{{ $i }}
          secret: {secretName: {{ quote $name }}, defaultMode: 288}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.storage.size }}}}
