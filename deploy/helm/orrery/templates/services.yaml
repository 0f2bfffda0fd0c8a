apiVersion: v1
kind: Service
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- include "orrery.labels" . | nindent 4 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.externalTrafficPolicy }}
  externalTrafficPolicy: {{ . }}
  {{- end }}
  selector: {{- include "orrery.labels" . | nindent 4 }}
  ports:
    - { name: sql, port: 8081 }
    {{- if ne (int .Values.service.sqlPort) 8081 }}
    - { name: sql-public, port: {{ int .Values.service.sqlPort }}, targetPort: 8081 }
    {{- end }}
    - { name: mongo, port: 10255 }
    - { name: cassandra, port: 10350 }
    - { name: cassandra-global, port: 10351 }
    - { name: gremlin, port: 8901 }
    - { name: table, port: 8902 }
    {{- range $slot := until (int .Values.service.furtherAccounts) }}
    {{- range $api, $port := dict "sql" 9081 "mongo" 9091 "cassandra" 9092 "gremlin" 9093 "table" 9094 "cassandra-global" 9095 }}
    - { name: {{ $api }}-{{ add1 $slot }}, port: {{ add $port (mul 100 $slot) }} }
    {{- end }}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-peers
  labels: {{- include "orrery.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Nodes need each other to become ready.
  publishNotReadyAddresses: true
  selector: {{- include "orrery.labels" . | nindent 4 }}
  ports:
    - { name: peers, port: 8071 }
{{- if .Values.metrics.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-metrics
  labels: {{- include "orrery.labels" . | nindent 4 }}
  {{- with .Values.metrics.annotations }}
  annotations: {{- include "orrery.texts" . | indent 4 }}
  {{- end }}
spec:
  selector: {{- include "orrery.labels" . | nindent 4 }}
  ports:
    - { name: metrics, port: {{ int .Values.metrics.port }} }
{{- end }}
