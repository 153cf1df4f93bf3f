{{- if .Values.backup.enabled }}
{{- $name := include "gannet.jobName" (list . "backup") }}
{{- $command := list "gannet" "backup" "--dir" "/backup" "--keep" (.Values.backup.keep | int | toString) }}
{{- if include "gannet.earlierImage" . }}
{{- /* Its tools have no variables for TLS. */}}
{{- if .Values.tls.clients.secretName }}{{ $command = concat $command (list "--tlsca" "/etc/gannet-tls/ca.crt") }}{{ end }}
{{- if .Values.tls.clients.verify }}{{ $command = concat $command (list "--tlscert" "/etc/gannet-tls/tls.crt" "--tlskey" "/etc/gannet-tls/tls.key") }}{{ end }}
{{- end }}
{{- /* A backup is incremental only from the same node as before, so it does not dial the Service. */}}
{{- if .Values.backup.follow }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  {{- include "gannet.metadata" . | nindent 2 }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {{- include "gannet.backupSelector" . | nindent 6 }}
  template:
    {{- include "gannet.toolPod" (dict "root" . "name" "backup" "waits" true "sameNode" true "command" (append $command "--follow") "restartPolicy" "Always" "volume" "backup" "claim" (include "gannet.backupClaim" .)) | nindent 4 }}
{{- else }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  {{- include "gannet.metadata" . | nindent 2 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        {{- /* A second attempt resumes the first. */}}
        {{- include "gannet.toolPod" (dict "root" . "name" "backup" "waits" true "sameNode" true "command" $command "restartPolicy" "OnFailure" "volume" "backup" "claim" (include "gannet.backupClaim" .)) | nindent 8 }}
{{- end }}
{{- if not .Values.backup.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}
  {{- include "gannet.metadata" . | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.backup.className }}
  storageClassName: {{ . | quote }}
  {{- end }}
  resources:
    requests: {storage: {{ .Values.backup.size }}}
{{- end }}
{{- end }}
