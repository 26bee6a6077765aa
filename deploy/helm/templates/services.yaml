# The Services for metrics and the API include unready pods: metrics and the console matter most while a pipeline fails.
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
{{- if (.Values.postgresProtocol).enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "tridentd.name" . }}-sql
  labels: {{- include "tridentd.labels" . | nindent 4 }}
spec:
  selector: {{- include "tridentd.selector" . | nindent 4 }}
  ports:
    - {name: sql, port: 8543, targetPort: sql}
{{- end }}
