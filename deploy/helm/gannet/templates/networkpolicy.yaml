{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "gannet.fullname" . }}
  {{- include "gannet.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "gannet.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 6222}]
      from:
        - podSelector:
            matchLabels: {{- include "gannet.selector" . | nindent 14 }}
    - ports: [{port: 4222}]
      {{- with .Values.networkPolicy.clients }}
      from: {{- toYaml . | nindent 8 }}
        - podSelector:
            matchLabels: {{- include "gannet.backupSelector" $ | nindent 14 }}
      {{- end }}
    - ports: [{port: 8222}]
      {{- with .Values.networkPolicy.monitoring }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
