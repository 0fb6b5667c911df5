{{- if lt (int .Values.replicas) 3 }}{{ fail "replicas must be at least 3: a cluster needs a majority when one node fails" }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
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
      labels: {{- include "weir.labels" . | nindent 8 }}
    spec:
      # Kubernetes would add variables such as WEIR_PORT, which look like misspelled settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 300
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      nodeSelector:
        kubernetes.io/arch: {{ .Values.architecture | quote }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "weir.labels" . | nindent 20 }}
      containers:
        - name: weir
          image: {{ .Values.image | quote }}
          args: [serve]
          env:
            - name: WEIR_NODE_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: WEIR_NODE_DATA_DIR, value: /data/weir}
            - {name: WEIR_CLUSTER_NODES, value: {{ include "weir.firstNodes" . | quote }}}
            - {name: WEIR_CLUSTER_ADVERTISE, value: "$(WEIR_NODE_ID).{{ include "weir.peerDomain" . }}:7400"}
            - {name: WEIR_CLUSTER_LISTEN, value: "0.0.0.0:7400"}
            - {name: WEIR_CLUSTER_SECRET_FILE, value: /etc/weir/cluster.secret}
            - {name: WEIR_AUTH_KEYS_FILE, value: /etc/weir/keys}
            - {name: WEIR_HTTP_HOSTS, value: {{ include "weir.hosts" . | quote }}}
            {{- range $name, $value := .Values.env }}
            - {name: {{ $name }}, value: {{ $value | quote }}}
            {{- end }}
          ports:
            - {name: http, containerPort: 8080}
            - {name: peers, containerPort: 7400}
          {{- $scheme := ternary "HTTPS" "HTTP" (hasKey .Values.env "WEIR_TLS_CERT_FILE") }}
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
      volumes:
        - name: secret
          secret: {secretName: {{ .Values.secretName }}, defaultMode: 288}  # 0440
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
