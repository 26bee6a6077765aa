image:
  # Required: the repository that you pushed the image to.
  repository: ""
  # Default: the chart's appVersion. A digest (sha256:...) takes precedence.
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Required: the text of the pipeline file, in YAML or SQL, as in --set-file pipeline=orders.yaml. A change restarts the
# pods. They do not know the name of the file, so name a pipeline in SQL with SET pipeline.
pipeline: ""
# Text files to put next to it, by name: static tables, schemas.
files: {}

storage:
  # volume:   a StatefulSet with one pod and a persistent volume, which outlives the release.
  # postgres: a Deployment with one leader and replicas - 1 standbys. The pipeline must set ledger.postgres.
  # kafka:    the same with ledger.kafka.
  # cluster:  a Deployment of replicas workers. The pipeline must set cluster.
  mode: volume
  # The size of the volume, or of each replica's scratch copy of the store. Leave room for replays (verify, diff,
  # explain), each of which builds a further copy there.
  size: 10Gi
  storageClassName: ""
replicas: 1

# Where relative paths that the pipeline writes start, such as the directory of a file sink. In the mode volume it
# defaults to /var/lib/tridentd/pipeline.output. The other modes have no lasting disk: mount one with extraVolumes.
outputDir: ""

# Names of existing Secrets.
secrets:
  # Each key becomes an environment variable, for ${NAME} in the pipeline file.
  env: []
  # Each is mounted at /secrets/NAME, for password_file and certificates.
  files: []

# The HTTP API and the console. While this is off they listen on loopback, which kubectl port-forward reaches.
# A sidecar that runs as another user needs --allow-local-users in extraArgs.
api:
  enabled: false
  # An existing Secret, and the keys in it that hold the operator's and the readers' tokens. One key may be empty.
  tokenSecret: ""
  tokenKey: token
  readTokenKey: ""
  # Either an existing Secret of type kubernetes.io/tls, or tlsAtProxy if an ingress or a mesh terminates TLS.
  # The certificate must name the host that clients use.
  tlsSecret: ""
  tlsAtProxy: false

# Serves PostgreSQL's protocol on port 8543 of the Service NAME-sql, from every pod that is ready. It needs api.enabled and
# api.tlsSecret, and takes the API's tokens as passwords. The certificate must name this Service too.
postgresProtocol:
  enabled: false

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

# Lets a node drain evict one replica at a time. There is no budget for a single replica.
podDisruptionBudget:
  enabled: true

# The pipeline's memory_limit defaults to half of the memory limit.
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 1Gi}

# More flags of tridentd run.
extraArgs: []
env: []
extraVolumes: []
extraVolumeMounts: []

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
# An existing account, for access to a bucket through workload identity.
serviceAccountName: ""
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
# Default: prefer a different node for each replica.
affinity: {}
