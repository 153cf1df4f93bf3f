apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "gannet.fullname" . }}
  {{- include "gannet.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "gannet.selector" . | nindent 6 }}
