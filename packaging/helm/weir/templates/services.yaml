{{- $ports := include "weir.ports" . | fromYamlArray -}}
# For clients: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
  {{- with (.Values.service).annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ (.Values.service).type | default "ClusterIP" }}
  {{- with (.Values.service).loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: {{- include "weir.labels" . | nindent 4 }}
  ports:
    {{- range $ports }}
    - {name: {{ .name }}, port: {{ .port }}, protocol: {{ .protocol }}, targetPort: {{ .name }}}
    {{- end }}
---
# For people: any node, ready or not. With a full disk none is ready, and it takes SQL to free space.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-admin
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector: {{- include "weir.labels" . | nindent 4 }}
  ports:
    {{- range $ports }}{{ if has .name (list "http" "postgres") }}
    - {name: {{ .name }}, port: {{ .port }}, targetPort: {{ .name }}}
    {{- end }}{{ end }}
---
# For the nodes and Kafka clients: a name for each pod. The nodes need each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-peers
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "weir.labels" . | nindent 4 }}
  ports:
    - {name: peers, port: 7400, targetPort: peers}
    {{- range $ports }}{{ if eq .name "kafka" }}
    - {name: kafka, port: {{ .port }}, targetPort: kafka}
    {{- end }}{{ end }}
