{{- /* JSON keeps every byte. A block scalar at the end of a manifest would lose its trailing line breaks. */ -}}
{{- $data := merge (dict (include "tridentd.file" .Values.pipeline) .Values.pipeline) .Values.files | toJson -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "tridentd.name" . }}-pipeline
  labels: {{- include "tridentd.labels" . | nindent 4 }}
data: {{ $data }}
{{- if ne .Values.storage.mode "volume" }}
---
# Old pods outlive a rollout that stalls, and need their own version when they restart, so an upgrade must not delete it.
# Helm leaves hooks alone. Helm 3 cannot roll back to a resource that it has kept for helm.sh/resource-policy instead.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "tridentd.configMap" . }}
  labels: {{- include "tridentd.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation
immutable: true
data: {{ $data }}
{{- $deployment := lookup "apps/v1" "Deployment" .Release.Namespace (include "tridentd.name" .) }}
{{- range dig "spec" "template" "spec" "volumes" list $deployment }}
{{- if eq .name "pipeline" }}
{{- $mounted := lookup "v1" "ConfigMap" $.Release.Namespace .configMap.name }}
{{- if dig "metadata" "annotations" "helm.sh/resource-policy" "" $mounted }}
---
# The installed chart has kept its ConfigMap that way. It stays in this revision, so that Helm 3 can roll back to it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .configMap.name }}
  labels: {{- include "tridentd.labels" $ | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
immutable: true
data: {{ toJson $mounted.data }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
