{{- /* JSON keeps every byte. A block scalar at the end of a manifest would lose its trailing line breaks. */ -}}
{{- $data := merge (dict (include "tridentd.file" .Values.pipeline) .Values.pipeline) .Values.files | toJson -}}
{{- $kept := include "tridentd.keptConfigMap" . | fromJson -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "tridentd.name" . }}-pipeline
  labels: {{- include "tridentd.labels" . | nindent 4 }}
  {{- with $kept }}
  annotations:
    tridentd/kept-config-map: {{ .metadata.name }}
  {{- end }}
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
---
# The pods of all versions share this one, and each upgrade or rollback changes it before the Deployment.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "tridentd.name" . }}-revision
  labels: {{- include "tridentd.labels" . | nindent 4 }}
data:
  latest: {{ include "tridentd.revision" . | quote }}
{{- end }}
{{- with $kept }}
---
# An older chart has kept this ConfigMap that way. It stays in every revision, so that Helm 3 can roll back to each.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .metadata.name }}
  labels: {{- include "tridentd.labels" $ | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
immutable: true
data: {{ toJson .data }}
{{- end }}
