{{/* Kubernetes appends 11 characters to a StatefulSet's name for a label of at most 63. */}}
{{- define "gannet.fullname" -}}
{{- $name := ternary .Release.Name (printf "%s-gannet" .Release.Name) (contains "gannet" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{/* What all pods have in common. */}}
{{- define "gannet.podSpec" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $key := list "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "gannet.container" -}}
{{- $image := printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) -}}
image: {{ list $image .Values.image.digest | compact | join "@" | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Not empty if image.tag keeps the pods on a release before 0.3.0. */}}
{{- define "gannet.earlierImage" -}}
{{ regexFind `^0\.[12]\.` (toString .Values.image.tag) }}
{{- end }}

{{- define "gannet.secretName" -}}
{{ .Values.auth.existingSecret | default (printf "%s-passwords" (include "gannet.fullname" .)) }}
{{- end }}

{{- define "gannet.selector" -}}
app.kubernetes.io/name: gannet
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: server
{{- end }}

{{- define "gannet.backupSelector" -}}
{{ include "gannet.selector" . | replace "component: server" "component: backup" }}
{{- end }}

{{- define "gannet.frontSelector" -}}
{{ include "gannet.selector" . | replace "component: server" "component: front" }}
{{- end }}

{{/* Takes the root and the name of a selector's template. */}}
{{- define "gannet.podLabels" -}}
{{- $values := (first .).Values -}}
{{ merge (include (last .) (first .) | fromYaml) ($values.podLabels | default dict) ($values.commonLabels | default dict) | toYaml }}
{{- end }}

{{- define "gannet.hasFronts" -}}
{{ if dig "accounts" list (.Values.front | default dict) }}true{{ end }}
{{- end }}

{{/* Takes the root and an account. A name that is too long for a Service keeps a hash of the account. */}}
{{- define "gannet.frontName" -}}
{{- $name := printf "%s-front-%s" (include "gannet.fullname" (first .)) (last .) -}}
{{ if gt (len $name) 57 }}{{ trunc 50 $name }}-{{ sha256sum $name | trunc 6 }}{{ else }}{{ $name }}{{ end }}
{{- end }}

{{/* The Service's name: the only one that the certificate of tls.clients needs. */}}
{{- define "gannet.host" -}}
{{ include "gannet.fullname" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* A front of release 0.3.0 needs an address for each node. */}}
{{- define "gannet.hub" -}}
{{- if regexMatch `^v?0\.3\.` (toString .Values.image.tag) }}
{{- include "gannet.addresses" (list . 7422) }}
{{- else }}
{{- include "gannet.host" . }}:7422
{{- end }}
{{- end }}

{{/* The nodes' addresses, with commas between. Takes the root and a port. */}}
{{- define "gannet.addresses" -}}
{{- $root := first . }}{{ $port := last . }}{{ $name := include "gannet.fullname" $root }}
{{- range $i := until (int $root.Values.replicas) }}
{{- if $i }},{{ end }}{{ $name }}-{{ $i }}.{{ $name }}-nodes.{{ $root.Release.Namespace }}.svc:{{ $port }}
{{- end }}
{{- end }}

{{- define "gannet.serviceAccount" -}}
{{- with .Values.serviceAccount }}{{ .name | default (ternary (include "gannet.fullname" $) "" (.create | default false)) }}{{ end }}
{{- end }}

{{/* Ends with the labels, so that a caller can add more. */}}
{{- define "gannet.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  app.kubernetes.io/name: gannet
  app.kubernetes.io/instance: {{ .Release.Name | quote }}
  app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
  helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
  {{- with .Values.commonLabels }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}

{{/* A YAML map from each key of the Secret to the password that the values give, or to "". */}}
{{- define "gannet.passwords" -}}
route: {{ .Values.auth.routePassword | default "" | quote }}
admin: {{ .Values.auth.adminPassword | default "" | quote }}
{{- if .Values.auth.monitor }}
monitor: ""
{{- end }}
{{- range $name, $account := .Values.accounts }}
account-{{ $name }}: {{ $account.password | default "" | quote }}
{{- end }}
{{- end }}

{{/* The config variable that holds the password of a key of the Secret. */}}
{{- define "gannet.passwordVariable" -}}
PASSWORD_{{ . | upper | replace "-" "_" }}
{{- end }}

{{/* The name of the Secret with the store's keys, or nothing. */}}
{{- define "gannet.keySecret" -}}
{{ dig "secretName" "" (.Values.encryption | default dict) }}
{{- end }}

{{/* One rule for each service account that may log in. Empty if there is none. */}}
{{- define "gannet.tokenRules" -}}
{{- if (.Values.front | default dict).token }}
{{- range .Values.front.accounts }}
{ match: { sub: "system:serviceaccount:{{ $.Release.Namespace }}:{{ include "gannet.frontName" (list $ .) }}" }, user: {{ . | quote }} }
{{- end }}
{{- end }}
{{- range $account, $settings := .Values.accounts }}
{{- range $settings.serviceAccounts }}
{ match: { sub: "system:serviceaccount:{{ replace "/" ":" . }}" }, user: {{ $account | quote }} }
{{- end }}
{{- end }}
{{- end }}

{{/* The API server gives its public keys only to a caller with a token. */}}
{{- define "gannet.apiVolume" -}}
{name: api, projected: {defaultMode: 288, sources: [{serviceAccountToken: {path: token}}, {configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}}]}}
{{- end }}
