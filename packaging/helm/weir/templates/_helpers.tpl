{{- define "weir.labels" -}}
app.kubernetes.io/name: weir
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- /* What follows a pod's name in its stable DNS name. */}}
{{- define "weir.peerDomain" -}}
{{ .Release.Name }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "weir.firstNodes" -}}
{{- range $i := until 3 }}{{ if $i }},{{ end }}{{ $.Release.Name }}-{{ $i }}@{{ $.Release.Name }}-{{ $i }}.{{ include "weir.peerDomain" $ }}:7400{{ end }}
{{- end }}

{{- /* The server answers 421 to a host name that it does not know. */}}
{{- define "weir.hosts" -}}
{{- $hosts := list }}
{{- range $name := list .Release.Name (printf "%s-admin" .Release.Name) }}
{{- $service := printf "%s.%s" $name $.Release.Namespace }}
{{- $hosts = concat $hosts (list $name $service (printf "%s.svc" $service) (printf "%s.svc.%s" $service $.Values.clusterDomain)) }}
{{- end }}
{{- concat $hosts (list (printf "$(WEIR_NODE_ID).%s" (include "weir.peerDomain" .))) (.Values.hosts | default list) | join "," }}
{{- end }}

{{- define "weir.serviceAccount" -}}
{{ (.Values.serviceAccount).name | default (ternary .Release.Name "" ((.Values.serviceAccount).create | default false)) }}
{{- end }}

{{- /* Helm reads each number as a float, and would print a million as 1e+06. */}}
{{- define "weir.text" -}}
{{ if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}

{{- /* The port of an address, or nothing if it is off. */}}
{{- define "weir.portOf" -}}
{{ toString . | regexFind ":[0-9]+$" | trimPrefix ":" }}
{{- end }}

{{- /* The ports for clients, as a YAML list. They follow from the settings, so the two cannot disagree. */}}
{{- define "weir.ports" -}}
{{- $env := .Values.env | default dict -}}
- {name: http, port: 8080, containerPort: {{ include "weir.portOf" (get $env "WEIR_HTTP_LISTEN") | default 8080 }}, protocol: TCP}
{{- range $name := list "kafka" "postgres" }}
{{- with include "weir.portOf" (get $env (printf "WEIR_%s_LISTEN" (upper $name))) }}
- {name: {{ $name }}, port: {{ . }}, protocol: TCP}
{{- end }}
{{- end }}
{{- range $listener := regexFindAll "{[^}]*}" (get $env "WEIR_TCP_LISTENERS" | toString) -1 }}
{{- with include "weir.portOf" (regexFind `address\s*=\s*["'][^"']*` $listener) }}
- {name: tcp-{{ . }}, port: {{ . }}, protocol: TCP}
{{- if and (regexMatch `format\s*=\s*["']syslog` $listener) (not (regexMatch `tls\s*=\s*true` $listener)) }}
- {name: udp-{{ . }}, port: {{ . }}, protocol: UDP}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The variables that the chart sets, unless `env` has them. */}}
{{- define "weir.settings" -}}
{{- $pod := printf "$(WEIR_NODE_ID).%s" (include "weir.peerDomain" .) -}}
WEIR_NODE_DATA_DIR: /data/weir
WEIR_NODE_STOP_DELAY: 5s
WEIR_CLUSTER_NODES: {{ include "weir.firstNodes" . | quote }}
WEIR_CLUSTER_ADVERTISE: "{{ $pod }}:7400"
WEIR_CLUSTER_LISTEN: "0.0.0.0:7400"
{{- /* The server refuses a variable together with its _FILE. */}}
{{- range $name, $file := dict "WEIR_CLUSTER_SECRET" "cluster.secret" "WEIR_AUTH_KEYS" "keys" }}
{{- if not (hasKey ($.Values.env | default dict) $name) }}
{{ $name }}_FILE: /etc/weir/{{ $file }}
{{- end }}
{{- end }}
WEIR_HTTP_HOSTS: {{ include "weir.hosts" . | quote }}
{{- with include "weir.portOf" (.Values.env).WEIR_KAFKA_LISTEN }}
WEIR_KAFKA_ADVERTISE: "{{ $pod }}:{{ . }}"
{{- end }}
{{- end }}

{{- /* Kubernetes refuses any change of a StatefulSet's claim, so an upgrade keeps the one that is installed. */}}
{{- define "weir.claim" -}}
{{- $size := include "weir.text" .Values.storage.size }}
{{- $class := .Values.storage.className }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $installed := (first .spec.volumeClaimTemplates).spec }}
{{- $size = $installed.resources.requests.storage }}
{{- $class = $installed.storageClassName }}
{{- end -}}
accessModes: [ReadWriteOnce]
{{- with $class }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ quote $size }}}
{{- end }}
