{{/* A StatefulSet's name may have 52 characters. The release's name may have 53. */}}
{{- define "tridentd.name" -}}
{{- if gt (len .Release.Name) 52 }}{{ fail "the release name may have at most 52 characters" }}{{ end -}}
{{ .Release.Name }}
{{- end }}

{{- define "tridentd.selector" -}}
app.kubernetes.io/name: tridentd
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "tridentd.labels" -}}
{{ include "tridentd.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "tridentd.image" -}}
{{- $repository := required "set image.repository to the repository that holds the image" .Values.image.repository -}}
{{- if .Values.image.digest }}{{ $repository }}@{{ .Values.image.digest }}
{{- else }}{{ $repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ end -}}
{{- end }}

{{/* Takes the text of a pipeline file. The result is empty unless its ledger is in PostgreSQL. */}}
{{- define "tridentd.usesPostgres" -}}
{{ if hasKey ((fromYaml .).ledger | default dict) "postgres" }}true{{ end }}
{{- end }}

{{/* Refuses values that would lose state or fail only in the pod. */}}
{{- define "tridentd.check" -}}
{{- $pipeline := required "set the pipeline with --set-file pipeline=FILE" .Values.pipeline | fromYaml -}}
{{- with $pipeline.Error }}{{ fail (print "pipeline is not a YAML mapping; use --set-file: " .) }}{{ end -}}
{{- if hasKey .Values.files "pipeline.yaml" }}{{ fail "files: the name pipeline.yaml is reserved" }}{{ end -}}
{{- if eq .Values.storage.mode "postgres" -}}
  {{- if not (include "tridentd.usesPostgres" .Values.pipeline) -}}
    {{- fail "storage.mode=postgres keeps no data on disk, so the pipeline must set ledger.postgres" -}}
  {{- end -}}
{{- else if gt (int .Values.replicas) 1 -}}
  {{- fail "replicas with a volume each would process every record twice; use storage.mode=postgres" -}}
{{- end -}}
{{- /* The pods of the other mode start with empty directories, so only PostgreSQL can carry the state over. */ -}}
{{- $name := include "tridentd.name" . -}}
{{- $other := ternary "Deployment" "StatefulSet" (eq .Values.storage.mode "volume") -}}
{{- if lookup "apps/v1" $other .Release.Namespace $name -}}
  {{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-pipeline") -}}
  {{- $before := dig "data" "pipeline.yaml" "" $installed -}}
  {{- if not (and (include "tridentd.usesPostgres" $before) (include "tridentd.usesPostgres" .Values.pipeline)) -}}
    {{- fail "changing storage.mode would lose the state; the pipeline needs ledger.postgres before and after" -}}
  {{- end -}}
{{- end -}}
{{- with .Values.api }}{{ if .enabled -}}
  {{- if not (and .tokenSecret (or .tokenKey .readTokenKey)) -}}
    {{- fail "api.enabled needs api.tokenSecret, with api.tokenKey or api.readTokenKey" -}}
  {{- end -}}
  {{- if eq (empty .tlsSecret) (not .tlsAtProxy) -}}
    {{- fail "api.enabled needs either api.tlsSecret or api.tlsAtProxy" -}}
  {{- end -}}
{{- end }}{{ end -}}
{{- end }}
