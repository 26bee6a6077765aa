# The chart's optional values, for deploy/check.
image: {digest: "sha256:0000000000000000000000000000000000000000000000000000000000000000"}
imagePullSecrets: [{name: pull}]
files: {table.csv: "a,b\n1,2\n"}
storage: {size: 1Gi, storageClassName: fast}
secrets: {env: [database], files: [database]}
api: {enabled: true, tokenSecret: tokens, readTokenKey: read, tlsSecret: tls}
serviceMonitor: {enabled: true, labels: {release: prometheus}}
extraArgs: [--procs=1]
env: [{name: TRIDENTD_LOG_LEVEL, value: debug}]
extraVolumes: [{name: output, emptyDir: {}}]
extraVolumeMounts: [{name: output, mountPath: /output}]
serviceAccountName: pipelines
podAnnotations: {team: data}
podLabels: {team: data}
priorityClassName: system-cluster-critical
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: dedicated, operator: Exists}]
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: Exists}]}]
postgresProtocol: {enabled: true}
