{{/* The first lines of the blocks that extraConfig may continue. */}}
{{- define "gannet.block.jetstream" -}}
jetstream {
  store_dir: /data
{{- end }}

{{- define "gannet.block.cluster" -}}
{{- $name := include "gannet.fullname" . -}}
cluster {
  name: {{ $name | quote }}
  port: 6222
  # Clients outside Kubernetes cannot reach the addresses of pods.
  no_advertise: {{ ne .Values.service.type "ClusterIP" }}
  authorization { user: route, password: $PASSWORD_ROUTE }
  {{- /* An empty node whose routes lead only to itself waits for others, so a single one has none. */}}
  {{- if gt (int .Values.replicas) 1 }}
  routes: [
    {{- range until (int .Values.replicas) }}
    "nats://{{ $name }}-{{ . }}.{{ $name }}-nodes.{{ $.Release.Namespace }}.svc:6222"
    {{- end }}
  ]
  {{- end }}
  {{- if .Values.tls.cluster.secretName }}
  tls {
    cert_file: /etc/gannet-tls/cluster/tls.crt
    key_file: /etc/gannet-tls/cluster/tls.key
    ca_file: /etc/gannet-tls/cluster/ca.crt
  }
  {{- end }}
{{- end }}

{{- define "gannet.block.leafnodes" -}}
leafnodes {
  port: 7422
  {{- with .Values.tls.clients }}
  {{- if .secretName }}
  tls {
    cert_file: /etc/gannet-tls/clients/tls.crt
    key_file: /etc/gannet-tls/clients/tls.key
    {{- if .verify }}
    ca_file: /etc/gannet-tls/clients/ca.crt
    verify: true
    {{- end }}
  }
  {{- end }}
  {{- end }}
{{- end }}

{{/* The config file, without the passwords. A later block would replace an earlier one, so the chart's keys go into the
block of extraConfig if that has one. */}}
{{- define "gannet.config" -}}
port: 4222
http_port: 8222
pid_file: /run/gannet/gannet.pid
# The grace period gives the Service time to drop a pod that is stopping.
lame_duck_grace_period: 5s
lame_duck_duration: 30s
{{- $extra := .Values.extraConfig | default "" }}
{{- range $block := list "jetstream" "cluster" (include "gannet.hasFronts" . | empty | ternary "" "leafnodes") | compact }}
{{- $opening := printf `(?im)^"?%s"?[ \t]*[:=]?\s*\{` $block }}
{{- $ours := include (print "gannet.block." $block) $ }}
{{- if regexMatch $opening $extra }}
{{- $extra = regexReplaceAllLiteral $opening $extra (print $ours "\n") }}
{{- else }}
{{ $ours }}
}
{{- end }}
{{- end }}
{{- with .Values.tls.clients }}
{{- if .secretName }}
tls {
  cert_file: /etc/gannet-tls/clients/tls.crt
  key_file: /etc/gannet-tls/clients/tls.key
  {{- if .verify }}
  ca_file: /etc/gannet-tls/clients/ca.crt
  verify: true
  {{- end }}
}
allow_non_tls: {{ .allowPlain | default false }}
{{- end }}
{{- end }}
{{- if .Values.auth.monitor }}
backup_users: [ admin ]
{{- end }}
accounts {
  "$SYS": { users: [
    { user: admin, password: $PASSWORD_ADMIN }
    {{- if .Values.auth.monitor }}
    { user: monitor, password: $PASSWORD_MONITOR, permissions {
        publish: [ "$SYS.REQ.SERVER.PING", "$SYS.REQ.SERVER.PING.*", "$SYS.REQ.ACCOUNT.*.*" ]
        subscribe: [ "_INBOX.>", "$SYS.SERVER.>", "$SYS.ACCOUNT.>" ]
    } }
    {{- end }}
  ] }
  {{- range $account, $limits := .Values.accounts }}
  {{ $account | quote }}: {
    jetstream { max_file: {{ $limits.maxStorage | default -1 }}, max_streams: {{ $limits.maxStreams | default -1 | int }} }
    {{- if or $limits.maxMessagesPerSecond $limits.maxBytesPerSecond }}
    limits { max_msgs_per_second: {{ $limits.maxMessagesPerSecond | default -1 | int }}, max_bytes_per_second: {{ $limits.maxBytesPerSecond | default -1 }} }
    {{- end }}
    users: [ { user: {{ $account | quote }}, password: ${{ include "gannet.passwordVariable" (print "account-" $account) }} } ]
  }
  {{- end }}
}
{{- with include "gannet.tokenRules" . }}
authorization {
  token_issuers: [ {
    audience: {{ $.Values.auth.tokenAudience | default "gannet" | quote }}
    keys_url: "https://kubernetes.default.svc/openid/v1/jwks"
    ca_file: "/etc/gannet-api/ca.crt"
    token_file: "/etc/gannet-api/token"
    rules: [ {{- trim . | nindent 6 }}
    ]
  } ]
}
{{- end }}
{{- with .Values.auth.anonymousAccount }}
no_auth_user: {{ . | quote }}
{{- end }}
{{- with .Values.profile }}
profile: {{ . }}
{{- end }}
{{- with .Values.policies }}
policies: [
  {{- range . }}
  {{ toRawJson . }}
  {{- end }}
]
{{- end }}
{{- with $extra }}
{{ . }}
{{- end }}
{{- end }}
