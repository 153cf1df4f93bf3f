{{/* The Secret's entries with the store's keys, as a tool's variables. */}}
{{- define "gannet.keyVariables" -}}
{{- if include "gannet.keySecret" . }}
{{- with .Values.encryption.key }}
- {name: GANNET_STORE_KEY_FILE, value: /etc/gannet-keys/{{ . }}}
{{- end }}
{{- with .Values.encryption.previousKey }}
- {name: GANNET_STORE_PREV_KEY_FILE, value: /etc/gannet-keys/{{ . }}}
{{- end }}
{{- end }}
{{- end }}

{{/* The labels and the spec of a pod that runs one tool as the admin. Takes root, name, command and restartPolicy, and
optionally the claim to mount at /NAME, `waits` to start the command when the cluster serves, and `sameNode`. */}}
{{- define "gannet.toolPod" -}}
{{- $values := .root.Values }}
{{- $tls := $values.tls.clients }}
{{- $addresses := include "gannet.addresses" (list .root 4222) }}
{{- /* The Service leads only to ready pods, so the pods follow: doctor must reach one that is not. */}}
{{- if not .sameNode }}{{ $addresses = printf "%s:4222,%s" (include "gannet.host" .root) $addresses }}{{ end }}
{{- $command := .command }}
{{- if include "gannet.earlierImage" .root }}
{{- $addresses = include "gannet.addresses" (list .root 4222) | splitList "," | first }}
{{- else if .waits }}
{{- $command = concat (list "sh" "-c" `gannet doctor "$GANNET_URL" >/dev/null 2>&1; exec "$@"` "sh") $command }}
{{- end -}}
metadata:
  labels: {{- include "gannet.podLabels" (list .root "gannet.backupSelector") | nindent 4 }}
spec:
  {{- include "gannet.podSpec" .root | nindent 2 }}
  restartPolicy: {{ .restartPolicy }}
  containers:
    - name: {{ .name }}
      {{- include "gannet.container" .root | nindent 6 }}
      command: {{ toJson $command }}
      env:
        # The first address that answers.
        - name: GANNET_URL
          value: {{ ternary "nats" "tls" (empty $tls.secretName) }}://{{ $addresses }}
        - {name: GANNET_WAIT, value: {{ ternary $values.waitSeconds 90 (hasKey $values "waitSeconds") | int | quote }}}
        - {name: GANNET_USER, value: admin}
        - name: GANNET_PASSWORD
          valueFrom: {secretKeyRef: {name: {{ include "gannet.secretName" .root | quote }}, key: admin}}
        {{- if $tls.secretName }}
        - {name: GANNET_TLSCA, value: /etc/gannet-tls/ca.crt}
        - {name: GANNET_TLSNAME, value: {{ include "gannet.host" .root }}}
        {{- end }}
        {{- if $tls.verify }}
        - {name: GANNET_TLSCERT, value: /etc/gannet-tls/tls.crt}
        - {name: GANNET_TLSKEY, value: /etc/gannet-tls/tls.key}
        {{- end }}
        {{- include "gannet.keyVariables" .root | indent 8 }}
      resources: {{- toYaml $values.backup.resources | nindent 8 }}
      volumeMounts:
        - {name: tmp, mountPath: /tmp}
        {{- if .claim }}
        - {name: {{ .volume }}, mountPath: /{{ .volume }}}
        {{- end }}
        {{- if include "gannet.keySecret" .root }}
        - {name: keys, mountPath: /etc/gannet-keys, readOnly: true}
        {{- end }}
        {{- if $tls.secretName }}
        - {name: tls, mountPath: /etc/gannet-tls, readOnly: true}
        {{- end }}
  volumes:
    - name: tmp
      emptyDir: {}
    {{- if .claim }}
    - name: {{ .volume }}
      persistentVolumeClaim: {claimName: {{ .claim | quote }}}
    {{- end }}
    {{- with include "gannet.keySecret" .root }}
    - name: keys
      secret: {secretName: {{ . | quote }}, defaultMode: 288}
    {{- end }}
    {{- if $tls.secretName }}
    - name: tls
      secret: {secretName: {{ $tls.secretName | quote }}, defaultMode: 288}
    {{- end }}
{{- end }}

{{/* The name of a Job or CronJob, which Kubernetes lengthens. Takes the root and a suffix. */}}
{{- define "gannet.jobName" -}}
{{ include "gannet.fullname" (first .) | trunc 45 | trimSuffix "-" }}-{{ last . }}
{{- end }}

{{- define "gannet.backupClaim" -}}
{{ .Values.backup.existingClaim | default (include "gannet.jobName" (list . "backup")) }}
{{- end }}
