{{/* A StatefulSet's name may have 52 characters. The release's name may have 53. */}}
{{- define "tridentd.name" -}}
{{- if gt (len .Release.Name) 52 }}{{ fail "the release name may have at most 52 characters" }}{{ end -}}
{{ .Release.Name }}
{{- end }}

{{/* Names the version of the pipeline. .Release.Revision would not do, because a rollback renders nothing again. */}}
{{- define "tridentd.revision" -}}
{{ list .Values.pipeline .Values.files | toJson | sha256sum | trunc 10 }}
{{- end }}

{{/* The ConfigMap that pods mount. A Deployment has one for each version of the pipeline: see configmap.yaml. */}}
{{- define "tridentd.configMap" -}}
{{ include "tridentd.name" . }}
{{- if eq .Values.storage.mode "volume" }}-pipeline
{{- else }}-version-{{ include "tridentd.revision" . }}{{ end -}}
{{- end }}

{{/*
Returns the ConfigMap that the pods of an older chart mounted last, as JSON, or {}. The first upgrade finds it in the
Deployment, and notes its name for the later ones.
*/}}
{{- define "tridentd.keptConfigMap" -}}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (print (include "tridentd.name" .) "-pipeline") -}}
{{- $name := dig "metadata" "annotations" "tridentd/kept-config-map" "" $installed -}}
{{- $deployment := lookup "apps/v1" "Deployment" .Release.Namespace (include "tridentd.name" .) -}}
{{- range dig "spec" "template" "spec" "volumes" list $deployment -}}
  {{- if and (eq .name "pipeline") (not $name) }}{{ $name = .configMap.name }}{{ end -}}
{{- end -}}
{{- $found := dict -}}
{{- if $name }}{{ $found = lookup "v1" "ConfigMap" .Release.Namespace $name }}{{ end -}}
{{- if dig "metadata" "annotations" "helm.sh/resource-policy" "" $found }}{{ toJson $found }}{{ else }}{}{{ end -}}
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

{{/*
Takes the text of a pipeline file, and returns its name in the pod, which tells the language. After any line comments,
SQL begins with a block comment or a statement.
*/}}
{{- define "tridentd.file" -}}
{{- if regexMatch `(?i)^(\x{FEFF}|[\s;]|--.*\n)*(/\*|(set|create|insert)\b)` . }}pipeline.sql{{ else }}pipeline.yaml{{ end -}}
{{- end }}

{{/* Takes SQL, and returns it without comments, strings and the quotes of names. */}}
{{- define "tridentd.statements" -}}
{{ regexReplaceAll `'[^']*'|--.*|/\*(?s:.*?)\*/` . " " | replace `"` "" }}
{{- end }}

{{/* Takes the text of a pipeline file, and returns YAML that has its sections ledger and cluster. */}}
{{- define "tridentd.settings" -}}
{{- if eq (include "tridentd.file" .) "pipeline.yaml" }}{{ . }}{{ else -}}
{{- $statements := include "tridentd.statements" . -}}
ledger: { {{- regexFind `(?i)\bset\s+ledger\.(postgres|kafka)` $statements | ext | trimPrefix "." | lower }} }
{{ if regexMatch `(?i)\bset\s+cluster\.` $statements }}cluster: {}{{ end }}
{{- end -}}
{{- end }}

{{/* Takes the text of a pipeline file, and returns the server that holds its ledger: postgres, kafka, or nothing. */}}
{{- define "tridentd.ledger" -}}
{{- $pipeline := include "tridentd.settings" . | fromYaml -}}
{{- $ledger := $pipeline.ledger | default dict -}}
{{- if hasKey $ledger "postgres" }}postgres
{{- else if or (hasKey $ledger "kafka") (hasKey $pipeline "cluster") }}kafka{{ end -}}
{{- end }}

{{/* Refuses values that would lose state or fail only in the pod. */}}
{{- define "tridentd.check" -}}
{{- $pipeline := required "set the pipeline with --set-file pipeline=FILE" .Values.pipeline | include "tridentd.settings" | fromYaml -}}
{{- with $pipeline.Error }}{{ fail (print "pipeline is neither SQL nor a YAML mapping; use --set-file: " .) }}{{ end -}}
{{- $named := include "tridentd.statements" .Values.pipeline | regexMatch `(?i)\bset\s+pipeline\b` -}}
{{- if and (eq (include "tridentd.file" .Values.pipeline) "pipeline.sql") (not $named) -}}
  {{- fail "the pods do not know the name of the file, so name the pipeline in it: SET pipeline = 'NAME';" -}}
{{- end -}}
{{- range list "pipeline.yaml" "pipeline.sql" }}{{ if hasKey $.Values.files . }}{{ fail (printf "files: the name %s is reserved" .) }}{{ end }}{{ end -}}
{{- $mode := .Values.storage.mode -}}
{{- $ledger := include "tridentd.ledger" .Values.pipeline -}}
{{- if ne (eq $mode "cluster") (hasKey $pipeline "cluster") -}}
  {{- fail "storage.mode=cluster and the pipeline's setting cluster need each other" -}}
{{- else if and (has $mode (list "postgres" "kafka")) (ne $mode $ledger) -}}
  {{- fail (printf "storage.mode=%s keeps no data on disk, so the pipeline must set ledger.%s" $mode $mode) -}}
{{- else if and (eq $mode "volume") (gt (int .Values.replicas) 1) -}}
  {{- fail "replicas with a volume each would process every record twice; use storage.mode=kafka or postgres" -}}
{{- end -}}
{{- /* Unless the volume stays, new pods start with empty directories, and only the ledger carries the state over. */ -}}
{{- $name := include "tridentd.name" . -}}
{{- $hadVolume := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- if or (lookup "apps/v1" "Deployment" .Release.Namespace $name) (and $hadVolume (ne $mode "volume")) -}}
  {{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-pipeline") -}}
  {{- $before := include "tridentd.ledger" (dig "data" "pipeline.yaml" (dig "data" "pipeline.sql" "" $installed) $installed) -}}
  {{- if or (not $ledger) (ne $before $ledger) -}}
    {{- fail "changing storage.mode would lose the state; the ledger must be on the same server before and after" -}}
  {{- end -}}
{{- end -}}
{{- if and (.Values.postgresProtocol).enabled (not (and .Values.api.enabled .Values.api.tlsSecret)) -}}
  {{- fail "postgresProtocol.enabled needs api.enabled and api.tlsSecret" -}}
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
