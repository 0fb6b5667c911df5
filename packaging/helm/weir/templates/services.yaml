# For clients: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  selector: {{- include "weir.labels" . | nindent 4 }}
  ports:
    - {name: http, port: 8080, targetPort: http}
---
# For the nodes: a name for each pod. They need each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-peers
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "weir.labels" . | nindent 4 }}
  ports:
    - {name: peers, port: 7400, targetPort: peers}
