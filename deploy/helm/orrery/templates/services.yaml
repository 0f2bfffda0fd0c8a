apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "orrery.labels" . | nindent 4 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "orrery.labels" . | nindent 4 }}
  ports:
    - { name: sql, port: 8081 }
    - { name: mongo, port: 10255 }
    - { name: cassandra, port: 10350 }
    - { name: gremlin, port: 8901 }
    - { name: table, port: 8902 }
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
