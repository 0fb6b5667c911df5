{{- if lt (int .Values.replicas) 3 }}{{ fail "replicas must be at least 3: a cluster needs a majority when one node fails" }}{{ end -}}
{{- /* Otherwise Kubernetes refuses the Services, or takes the StatefulSet and never makes a pod. */ -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,51}$" .Release.Name) }}{{ fail "the release's name must begin with a letter, and have at most 52 letters, digits and hyphens" }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-peers
  replicas: {{ .Values.replicas }}
  # No node is ready before the others have answered, so they must start together.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "weir.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "weir.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- with include "weir.serviceAccount" . }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- range $name := list "imagePullSecrets" "priorityClassName" "tolerations" }}
      {{- with get $.Values $name }}
      {{ $name }}: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      # Kubernetes would add variables such as WEIR_PORT, which look like misspelled settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 300
      securityContext:
        runAsNonRoot: true
        {{- if not .Values.platformAssignsUser }}
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        {{- end }}
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      nodeSelector: {{- merge (dict "kubernetes.io/arch" .Values.architecture) (.Values.nodeSelector | default dict) | toYaml | nindent 8 }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- range . }}
        - {{ set (deepCopy .) "labelSelector" (.labelSelector | default (dict "matchLabels" (include "weir.labels" $ | fromYaml))) | toJson }}
        {{- end }}
      {{- end }}
      affinity:
        {{- with .Values.affinity }}{{ toYaml . | nindent 8 }}{{ end }}
        {{- if not (.Values.affinity).podAntiAffinity }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "weir.labels" . | nindent 20 }}
        {{- end }}
      containers:
        - name: weir
          image: {{ .Values.image | quote }}
          args: [serve]
          env:
            - name: WEIR_NODE_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- $env := .Values.env | default dict }}
            {{- range $name, $value := include "weir.settings" . | fromYaml }}{{ if not (hasKey $env $name) }}
            - {name: {{ $name }}, value: {{ quote $value }}}
            {{- end }}{{ end }}
            {{- /* References come first, so that a value can use them as $(NAME). */}}
            {{- range $name, $value := $env }}{{ if kindIs "map" $value }}
            - {name: {{ quote $name }}, valueFrom: {{ toJson $value.valueFrom }}}
            {{- end }}{{ end }}
            {{- range $name, $value := $env }}{{ if not (kindIs "map" $value) }}
            - {name: {{ quote $name }}, value: {{ include "weir.text" $value | quote }}}
            {{- end }}{{ end }}
          ports:
            {{- range include "weir.ports" . | fromYamlArray }}
            - {name: {{ .name }}, containerPort: {{ .containerPort | default .port }}, protocol: {{ .protocol }}}
            {{- end }}
            - {name: peers, containerPort: 7400}
          {{- $scheme := ternary "HTTPS" "HTTP" (hasKey $env "WEIR_TLS_CERT_FILE") }}
          # After a crash, a node replays its log before it answers.
          startupProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            timeoutSeconds: 10
            failureThreshold: 12
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /etc/weir, readOnly: true}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: secret
          secret: {secretName: {{ quote .Values.secretName }}, defaultMode: 288}  # 0440
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {{- include "weir.claim" . | nindent 8 }}
