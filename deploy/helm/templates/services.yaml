# The Services include unready pods: metrics and the console matter most while a pipeline fails.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "tridentd.name" . }}-metrics
  labels:
    {{- include "tridentd.labels" . | nindent 4 }}
    app.kubernetes.io/component: metrics
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "tridentd.selector" . | nindent 4 }}
  ports:
    - {name: metrics, port: 9642, targetPort: metrics}
{{- if .Values.api.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "tridentd.name" . }}
  labels: {{- include "tridentd.labels" . | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector: {{- include "tridentd.selector" . | nindent 4 }}
  ports:
    - {name: api, port: 8642, targetPort: api, appProtocol: {{ ternary "http" "https" .Values.api.tlsAtProxy }}}
{{- end }}
