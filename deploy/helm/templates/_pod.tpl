{{/* The pod template of both workloads. */}}
{{- define "tridentd.pod" -}}
{{- $diskless := ne .Values.storage.mode "volume" -}}
{{- $standby := has .Values.storage.mode (list "postgres" "kafka") -}}
{{- $api := .Values.api -}}
metadata:
  labels:
    {{- merge (include "tridentd.labels" . | fromYaml) .Values.podLabels | toYaml | nindent 4 }}
  annotations:
    checksum/pipeline: {{ list .Values.pipeline .Values.files | toJson | sha256sum }}
    {{- with .Values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  automountServiceAccountToken: false
  # A Service named tridentd would add TRIDENTD_ variables.
  enableServiceLinks: false
  # The process ends within 20 seconds of SIGTERM.
  terminationGracePeriodSeconds: 30
  securityContext: {{- toYaml .Values.podSecurityContext | nindent 4 }}
  {{- range list "imagePullSecrets" "serviceAccountName" "priorityClassName" "nodeSelector" "tolerations" "affinity" }}
  {{- if get $.Values . }}{{ pick $.Values . | toYaml | nindent 2 }}{{ end }}
  {{- end }}
  {{- if and $diskless (not .Values.affinity) }}
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {{- include "tridentd.selector" . | nindent 16 }}
  {{- end }}
  containers:
    - name: tridentd
      image: {{ include "tridentd.image" . | quote }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args:
        - run
        - /etc/tridentd/{{ include "tridentd.file" .Values.pipeline }}
        - --log-format=json
        - --metrics-listen=:9642
        # After a permanent failure the pod stays up and reports the cause, instead of restarting in a loop.
        - --on-stop=hold
        {{- if $standby }}
        - --standby
        {{- end }}
        {{- if $api.enabled }}
        - --listen=:8642
        {{- with $api.tokenKey }}
        - --token-file=/api/tokens/{{ . }}
        {{- end }}
        {{- with $api.readTokenKey }}
        - --read-token-file=/api/tokens/{{ . }}
        {{- end }}
        {{- if $api.tlsSecret }}
        - --tls-cert=/api/tls/tls.crt
        - --tls-key=/api/tls/tls.key
        {{- else }}
        - --tls-at-proxy
        {{- end }}
        {{- end }}
        {{- if (.Values.postgresProtocol).enabled }}
        - --pg-listen=:8543
        {{- end }}
        {{- with .Values.extraArgs }}{{ toYaml . | nindent 8 }}{{ end }}
      env:
        # A variable, so that commands under kubectl exec find the data too.
        - {name: TRIDENTD_DATA_DIR, value: /var/lib/tridentd}
        # Replays build a copy of the store there.
        - {name: TMPDIR, value: /var/lib/tridentd/.tmp}
        {{- if $diskless }}
        # Makes changed files a new version of the pipeline, which takes effect at one txid.
        - {name: TRIDENTD_REVISION, value: {{ include "tridentd.revision" . | quote }}}
        # Read at each start of the container, so an old pod cannot undo a rollout, and the pods of a rollback can.
        # A rollback to an older chart removes the ConfigMap.
        - name: TRIDENTD_LATEST_REVISION
          valueFrom:
            configMapKeyRef: {name: {{ include "tridentd.name" . }}-revision, key: latest, optional: true}
        {{- end }}
        {{- with .Values.outputDir | default (ternary "" "/var/lib/tridentd/pipeline.output" $diskless) }}
        - {name: TRIDENTD_OUTPUT_DIR, value: {{ quote . }}}
        {{- end }}
        {{- with .Values.env }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.secrets.env }}
      envFrom:
        {{- range . }}
        - secretRef: {name: {{ quote . }}}
        {{- end }}
      {{- end }}
      ports:
        - {name: metrics, containerPort: 9642}
        {{- if $api.enabled }}
        - {name: api, containerPort: 8642}
        {{- end }}
        {{- if (.Values.postgresProtocol).enabled }}
        - {name: sql, containerPort: 8543}
        {{- end }}
      # Opening a large store after a crash can take minutes.
      startupProbe:
        httpGet: {path: /healthz, port: metrics}
        periodSeconds: 2
        failureThreshold: 300
      livenessProbe:
        httpGet: {path: /healthz, port: metrics}
        timeoutSeconds: 5
        failureThreshold: 6
      {{- /* Plain /readyz is 503 on a standby. Unready standbys would block every rollout and every node drain. */}}
      {{- $ready := ternary "/readyz?standby=ok" "/readyz" $standby }}
      {{- /* It is also 503 while a start fills a view, and the only pod of a volume must keep getting reads. */}}
      {{- if not $diskless }}{{ $ready = "/readyz?migrating=ok" }}{{ end }}
      readinessProbe:
        httpGet: {path: {{ quote $ready }}, port: metrics}
        timeoutSeconds: 5
      terminationMessagePolicy: FallbackToLogsOnError
      resources: {{- toYaml .Values.resources | nindent 8 }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: data, mountPath: /var/lib/tridentd}
        - {name: tmp, mountPath: /tmp}
        - {name: pipeline, mountPath: /etc/tridentd, readOnly: true}
        {{- range $i, $name := .Values.secrets.files }}
        - {name: secret-{{ $i }}, mountPath: /secrets/{{ $name }}, readOnly: true}
        {{- end }}
        {{- if $api.enabled }}
        - {name: api-tokens, mountPath: /api/tokens, readOnly: true}
        {{- if $api.tlsSecret }}
        - {name: api-tls, mountPath: /api/tls, readOnly: true}
        {{- end }}
        {{- end }}
        {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 8 }}{{ end }}
  volumes:
    {{- if $diskless }}
    - {name: data, emptyDir: {sizeLimit: {{ quote .Values.storage.size }}}}
    {{- end }}
    - {name: tmp, emptyDir: {sizeLimit: 64Mi}}
    - {name: pipeline, configMap: {name: {{ include "tridentd.configMap" . }}}}
    {{- range $i, $name := .Values.secrets.files }}
    - {name: secret-{{ $i }}, secret: {secretName: {{ quote $name }}}}
    {{- end }}
    {{- if $api.enabled }}
    - {name: api-tokens, secret: {secretName: {{ quote $api.tokenSecret }}}}
    {{- with $api.tlsSecret }}
    - {name: api-tls, secret: {secretName: {{ quote . }}}}
    {{- end }}
    {{- end }}
    {{- with .Values.extraVolumes }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}
