{{- /* A Job runs once. It stays until its value is switched off again. */}}
{{- with .Values.restore }}
{{- if .enabled }}
{{- $command := list "gannet" "restore" "--dir" "/backup" }}
{{- with .name }}{{ $command = concat $command (list "--name" .) }}{{ end }}
{{- /* Up to version 0.4.0, latest needs an archive. */}}
{{- $old := regexFind `^0\.[1-4]\.` (toString $.Values.image.tag) }}
{{- with .until | default (ternary "" "latest" (or (not (empty .name)) (not (empty $old)))) }}{{ $command = concat $command (list "--until" .) }}{{ end }}
{{- range .accounts }}{{ $command = concat $command (list "--account" .) }}{{ end }}
{{- if .resume }}{{ $command = append $command "--resume" }}{{ end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "gannet.jobName" (list $ (print "restore-" (toJson $command | sha256sum | trunc 6))) }}
  {{- include "gannet.metadata" $ | nindent 2 }}
spec:
  template:
    {{- include "gannet.toolPod" (dict "root" $ "name" "restore" "waits" true "command" $command "restartPolicy" "Never" "volume" "backup" "claim" (include "gannet.backupClaim" $)) | nindent 4 }}
{{- end }}
{{- end }}
{{- with .Values.salvage }}
{{- if .enabled }}
{{- $command := concat (list "gannet" "salvage" "--store" "/data") (.flags | default list) }}
{{- $claim := printf "data-%s-%d" (include "gannet.fullname" $) (int .pod) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "gannet.jobName" (list $ (print "salvage-" (list $claim $command | toJson | sha256sum | trunc 6))) }}
  {{- include "gannet.metadata" $ | nindent 2 }}
spec:
  template:
    {{- include "gannet.toolPod" (dict "root" $ "name" "salvage" "command" $command "restartPolicy" "Never" "volume" "data" "claim" $claim) | nindent 4 }}
{{- end }}
{{- end }}
