{{- $name := include "gannet.fullname" . }}
{{- /* helm test: of the warnings, only a missing front fails it, since that front's clients are cut off. */}}
{{- $doctor := list "sh" "-c" `said=$(gannet doctor "$GANNET_URL"); status=$?; printf "%s\n" "$said"; case $said in *"(front_missing)"*) exit 1;; esac; [ $status -le 1 ]` }}
{{- $test := include "gannet.toolPod" (dict "root" . "name" "doctor" "command" $doctor "restartPolicy" "Never") | fromYaml }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "gannet.jobName" (list . "test") }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ toJson $test.metadata.labels }}
  annotations: {helm.sh/hook: test}
spec: {{- toYaml $test.spec | nindent 2 }}
{{- if eq (int .Values.replicas) 1 }}
{{- /* `helm rollback` renders nothing, so the check of _checks.tpl cannot refuse it. It runs this revision's hooks. */}}
{{- $refusal := printf `for n in 1 2 3 4; do if NATS_DEBUG_ADDR=%s-$n.%s-nodes.%s.svc:8222 gannet health 2>/dev/null; then echo "Pod $n serves. Going back to one replica would stop a majority at once."; exit 1; fi; done` $name $name .Release.Namespace }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "gannet.jobName" (list . "rollback") }}
  {{- include "gannet.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    {{- include "gannet.toolPod" (dict "root" . "name" "rollback" "command" (list "sh" "-c" $refusal) "restartPolicy" "Never") | nindent 4 }}
{{- end }}
{{- if and (or .Values.extraConfig .Values.policies) (ne .Values.checkConfig false) }}
{{- $check := include "gannet.jobName" (list . "check") }}
{{- $mounts := .Values.extraVolumeMounts | default list }}
{{- $volumes := .Values.extraVolumes | default list }}
{{- if include "gannet.tokenRules" . }}
{{- $mounts = append $mounts (dict "name" "api" "mountPath" "/etc/gannet-api") }}
{{- $volumes = concat $volumes (printf "[%s]" (include "gannet.apiVolume" .) | fromYamlArray) }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $check }}
  {{- include "gannet.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  gannet.conf: |
    {{- range $key, $_ := include "gannet.passwords" . | fromYaml }}
    {{ include "gannet.passwordVariable" $key }}: only-for-the-check
    {{- end }}
    {{- include "gannet.config" . | nindent 4 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $check }}
  {{- include "gannet.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{- include "gannet.podLabels" (list . "gannet.backupSelector") | nindent 8 }}
    spec:
      {{- include "gannet.podSpec" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "gannet.container" . | nindent 10 }}
          # Unlike -t, this needs no certificate, whose Secret may not exist yet.
          command: [sh, -c, "gannet config --config /etc/gannet/gannet.conf --name check >/dev/null"]
          env: {{ prepend (.Values.extraEnv | default list) (dict "name" "POD_NAME" "value" "check") | toJson }}
          resources: {{- toYaml .Values.backup.resources | nindent 12 }}
          volumeMounts: {{ append $mounts (dict "name" "config" "mountPath" "/etc/gannet") | toJson }}
      volumes: {{ append $volumes (dict "name" "config" "configMap" (dict "name" $check)) | toJson }}
{{- end }}
