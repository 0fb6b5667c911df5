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
{{- $service := printf "%s.%s" .Release.Name .Release.Namespace }}
{{- $pod := printf "$(WEIR_NODE_ID).%s" (include "weir.peerDomain" .) }}
{{- concat (list .Release.Name $service (printf "%s.svc" $service) (printf "%s.svc.%s" $service .Values.clusterDomain) $pod) .Values.hosts | join "," }}
{{- end }}
