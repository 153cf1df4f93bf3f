apiVersion: v1
kind: Service
metadata:
  name: {{ include "gannet.fullname" . }}
  {{- include "gannet.metadata" . | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "gannet.selector" . | nindent 4 }}
  ports:
    - {name: nats, port: 4222, targetPort: nats, appProtocol: tcp}
    {{- if include "gannet.hasFronts" . }}
    - {name: fronts, port: 7422, targetPort: fronts, appProtocol: tcp}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "gannet.fullname" . }}-nodes
  {{- include "gannet.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # The nodes must find each other before any is ready.
  selector: {{- include "gannet.selector" . | nindent 4 }}
  ports:
    - {name: nats, port: 4222, targetPort: nats, appProtocol: tcp}
    - {name: cluster, port: 6222, targetPort: cluster, appProtocol: tcp}
    - {name: monitor, port: 8222, targetPort: monitor, appProtocol: http}
