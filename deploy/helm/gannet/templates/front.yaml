{{- $front := .Values.front | default dict }}
{{- $tls := .Values.tls.clients }}
{{- range $account := $front.accounts }}
{{- $name := include "gannet.frontName" (list $ $account) }}
{{- $selector := dict "gannet/account" $account | merge (include "gannet.frontSelector" $ | fromYaml) }}
{{- $password := dict "secretKeyRef" (dict "name" (include "gannet.secretName" $) "key" (print "account-" $account)) }}
{{- if $front.token }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  {{- include "gannet.metadata" $ | nindent 2 }}
automountServiceAccountToken: false
{{- end }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $name }}
  {{- include "gannet.metadata" $ | nindent 2 }}
spec:
  selector:
    matchLabels: {{ toJson $selector }}
  # The new front of a node serves before the old one sends its clients away. All are replaced at once, and so
  # before the last pod of the hub stops: a front of 0.3.0 loses a hub whose pods move faster than DNS follows.
  updateStrategy:
    rollingUpdate: {maxSurge: 100%, maxUnavailable: 0}
  minReadySeconds: 5
  template:
    metadata:
      labels: {{ include "gannet.podLabels" (list $ "gannet.frontSelector") | fromYaml | merge (deepCopy $selector) | toJson }}
    spec:
      {{- $placement := dict "nodeSelector" $front.nodeSelector "tolerations" $front.tolerations }}
      {{- include "gannet.podSpec" (dict "Values" (omit $.Values "nodeSelector" "tolerations" | merge $placement)) | nindent 6 }}
      {{- if $front.token }}
      serviceAccountName: {{ $name }}
      {{- end }}
      containers:
        - name: front
          {{- include "gannet.container" $ | nindent 10 }}
          command: [gannet, server]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            # The hub stops missing a front when another one with the same ending links.
            - {name: GANNET_SERVER_NAME, value: "$(POD_NAME)@$(NODE_NAME)"}
            - {name: NATS_NATS_HOST, value: 0.0.0.0}
            - {name: NATS_DEBUG_ADDR, value: "0.0.0.0:9234"}
            - {name: NATS_LOG_LEVEL, value: warn}
            - {name: NATS_EVENTS_AUTH_USERNAME, value: {{ $account | quote }}}
            - {name: NATS_EVENTS_AUTH_PASSWORD, valueFrom: {{ toJson $password }}}
            {{- with regexFind `(?im)^max_payload[ \t]*[:=]?[ \t]*"?[0-9]+[a-z]*` ($.Values.extraConfig | default "") }}
            - {name: GANNET_MAX_PAYLOAD, value: {{ regexFind `[0-9].*` . | quote }}}
            {{- end }}
            - name: GANNET_HUB
              value: {{ ternary "nats" "tls" (empty $tls.secretName) }}://{{ include "gannet.hub" $ }}
            {{- if $front.token }}
            - {name: GANNET_HUB_TOKEN_FILE, value: /etc/gannet-token/token}
            {{- else }}
            - {name: GANNET_HUB_USER, value: {{ $account | quote }}}
            - {name: GANNET_HUB_PASSWORD, valueFrom: {{ toJson $password }}}
            {{- end }}
            {{- if $tls.secretName }}
            - {name: GANNET_HUB_TLS_CA, value: /etc/gannet-tls/ca.crt}
            {{- end }}
            {{- if $tls.verify }}
            - {name: GANNET_HUB_TLS_CERT, value: /etc/gannet-tls/tls.crt}
            - {name: GANNET_HUB_TLS_KEY, value: /etc/gannet-tls/tls.key}
            {{- end }}
          ports:
            - {name: nats, containerPort: 9233}
            - {name: monitor, containerPort: 9234}
          # A new front replaces the old one only after the hub has served it (/readyz). /healthz does
          # not depend on the hub, so a front keeps its clients while the cluster restarts.
          {{- range $probe, $period := dict "startupProbe" 1 "readinessProbe" 3 "livenessProbe" 20 }}
          {{ $probe }}:
            httpGet: {path: {{ ternary "/readyz" "/healthz" (eq $probe "startupProbe") }}, port: monitor}
            periodSeconds: {{ $period }}
            timeoutSeconds: 5
            failureThreshold: {{ ternary 600 3 (eq $probe "startupProbe") }}
          {{- end }}
          lifecycle:
            preStop:
              exec:
                command: [gannet, --signal, ldm=1]
          resources: {{ $front.resources | default dict | toJson }}
          {{- if or $tls.secretName $front.token }}
          volumeMounts:
            {{- if $tls.secretName }}
            - {name: tls, mountPath: /etc/gannet-tls, readOnly: true}
            {{- end }}
            {{- if $front.token }}
            - {name: token, mountPath: /etc/gannet-token, readOnly: true}
            {{- end }}
      volumes:
        {{- if $tls.secretName }}
        - name: tls
          secret: {secretName: {{ $tls.secretName | quote }}, defaultMode: 288}
        {{- end }}
        {{- if $front.token }}
        - name: token
          projected:
            defaultMode: 288
            sources:
              - serviceAccountToken:
                  audience: {{ $.Values.auth.tokenAudience | default "gannet" | quote }}
                  expirationSeconds: {{ $front.tokenSeconds | default 3600 | int }}
                  path: token
        {{- end }}
          {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "gannet.metadata" $ | nindent 2 }}
spec:
  internalTrafficPolicy: Local
  selector: {{ toJson $selector }}
  ports:
    - {name: nats, port: 9233, targetPort: nats, appProtocol: tcp}
{{- end }}
