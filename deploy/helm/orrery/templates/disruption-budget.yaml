apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote .Release.Name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "orrery.labels" . | nindent 6 }}
