# shellcheck shell=bash
# The part of deploy/check that installs the chart. The cluster has no nodes, so run_pod stands in for the kubelet.

TOKEN=token-of-the-deployment-check
# A release whose chart keeps ConfigMaps with helm.sh/resource-policy.
CHART_RELEASE=5435f998

start_cluster() {
  local etcd=http://127.0.0.1:$((PORT + 1)) peer=http://127.0.0.1:$((PORT + 2))
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=check \
    -addext subjectAltName=IP:127.0.0.1 -keyout "$TMP/tls.key" -out "$TMP/tls.crt" 2>/dev/null
  local admin
  admin=$(openssl rand -hex 16)
  echo "$admin,admin,1,system:masters" >"$TMP/users.csv"
  start etcd etcd --data-dir "$TMP/etcd" --listen-client-urls "$etcd" --advertise-client-urls "$etcd" \
    --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" --initial-cluster "default=$peer"
  eventually get "$etcd/health"
  start apiserver kube-apiserver --etcd-servers "$etcd" --bind-address 127.0.0.1 --secure-port "$PORT" \
    --advertise-address 127.0.0.1 --endpoint-reconciler-type none --service-cluster-ip-range 10.0.0.0/24 \
    --tls-cert-file "$TMP/tls.crt" --tls-private-key-file "$TMP/tls.key" \
    --token-auth-file "$TMP/users.csv" --authorization-mode RBAC --disable-admission-plugins ServiceAccount \
    --service-account-issuer check --service-account-key-file "$TMP/tls.crt" \
    --service-account-signing-key-file "$TMP/tls.key"
  export KUBECONFIG=$TMP/kubeconfig KUBECACHEDIR=$TMP/cache HELM_CACHE_HOME=$TMP/cache HELM_CONFIG_HOME=$TMP/helm
  {
    kubectl config set-cluster check --server "https://127.0.0.1:$PORT" --certificate-authority "$TMP/tls.crt"
    kubectl config set-credentials admin --token "$admin"
    kubectl config set-context check --cluster check --user admin
    kubectl config use-context check
  } >/dev/null
  eventually kubectl get --raw /readyz
  eventually kubectl label namespace default pod-security.kubernetes.io/enforce=restricted
  kubectl create -f deploy/checks/servicemonitor-crd.yaml
  eventually kubectl get servicemonitors
}

# install_chart NAME WORKLOAD ARGUMENT...: installs a release, and creates its pod as a controller would.
install_chart() {
  helm lint --strict --quiet "$CHART" "${IMAGE[@]}" "${@:3}"
  helm template "$1" "$CHART" "${IMAGE[@]}" "${@:3}" | kubectl create --dry-run=server --validate=strict -f -
  helm install "$1" "$CHART" "${IMAGE[@]}" "${@:3}" >/dev/null
  kubectl get "$2" "$1" -o json | jq --arg name "$1" '
    [.spec.volumeClaimTemplates[]?.metadata.name | {name: ., persistentVolumeClaim: {claimName: .}}] as $claims
    | .spec.template | .apiVersion = "v1" | .kind = "Pod" | .metadata.name = $name | .spec.volumes += $claims' |
    kubectl create -f -
}

# data_of KIND NAME: prints KEY and base64 of the value for each entry of a ConfigMap or Secret.
data_of() {
  kubectl get "$1" "$2" -o json |
    jq -r '.kind as $k | .data | to_entries[] | "\(.key) \(if $k == "Secret" then .value else .value | @base64 end)"'
}

# variables_of: reads a pod or a pod template, and prints NAME=VALUE for each variable, as of a start at this moment.
variables_of() {
  jq -r --slurpfile maps <(kubectl get configmaps -o json) '.spec.containers[0].env[] | .valueFrom.configMapKeyRef as $ref
    | "\(.name)=\(.value // ($maps[0].items[] | select(.metadata.name == $ref.name) | .data[$ref.key]))"'
}

# run_pod NAME PORT [VARIABLE=VALUE]: runs the pod's command with its volumes in a directory, metrics on PORT and the API
# on PORT + 1. The variable breaks the pod, which then must be alive and not ready.
run_pod() {
  local root=$TMP/$1-$2 pod path kind name key value args environment
  pod=$(kubectl get pod "$1" -o json)
  while read -r path kind name; do
    mkdir -p "$root$path"
    [[ -n $name ]] || continue
    while read -r key value; do base64 -d <<<"$value" >"$root$path/$key"; done < <(data_of "$kind" "$name")
  done < <(jq -r '.spec | .containers[0].volumeMounts[] as $m | .volumes[] | select(.name == $m.name)
    | [$m.mountPath, if .secret then "secret" else "configmap" end, .secret.secretName // .configMap.name // ""]
    | join(" ")' <<<"$pod")
  local relocate="s#(^|=)/#\\1$root/#; s#=:9642#=127.0.0.1:$2#; s#=:8642#=127.0.0.1:$(($2 + 1))#; s#=:8543#=127.0.0.1:0#"
  mapfile -t args < <(jq -r '.spec.containers[0].args[]' <<<"$pod" | sed -E "$relocate")
  mapfile -t environment < <(variables_of <<<"$pod" | sed -E "$relocate")
  for name in $(jq -r '.spec.containers[0].envFrom[]?.secretRef.name' <<<"$pod"); do
    while read -r key value; do environment+=("$key=$(base64 -d <<<"$value")"); done < <(data_of secret "$name")
  done
  [[ " ${environment[*]} " == *" TMPDIR=$root/var/lib/tridentd/"* ]] || die "TMPDIR is not on the data volume"
  start "$1-$2" env -i "${environment[@]}" "${@:3}" "$ARCHIVE/tridentd" "${args[@]}"
  for key in startupProbe livenessProbe readinessProbe; do
    path=$(jq -er ".spec.containers[0].$key.httpGet.path" <<<"$pod")
    if [[ $key == readinessProbe && -n ${3:-} ]]; then refuses 503 get "http://127.0.0.1:$2$path"
    else eventually get -H 'Host: pod.example:9642' "http://127.0.0.1:$2$path"; fi
  done
}

# mounted NAME: prints the name of the ConfigMap that the new pods of a Deployment mount.
mounted() { kubectl get deployment "$1" -o json | jq -er '.spec.template.spec.volumes[].configMap.name // empty'; }

# has_version CONFIGMAP VERSION: the ConfigMap exists, and its file v has that text.
has_version() { [[ $(kubectl get configmap "$1" -o 'jsonpath={.data.v}') == "$2" ]]; }

# template_of NAME: prints the pod template of a Deployment.
template_of() { kubectl get deployment "$1" -o json | jq .spec.template; }

# starts_as latest|outdated TEMPLATE: a pod of the template that starts now finds that its revision is that.
starts_as() {
  local variables own latest found=outdated
  variables=$(variables_of <<<"$2")
  own=$(sed -n 's/^TRIDENTD_REVISION=//p' <<<"$variables")
  latest=$(sed -n 's/^TRIDENTD_LATEST_REVISION=//p' <<<"$variables")
  [[ $own != "$latest" ]] || found=latest
  [[ -n $own && -n $latest && $found == "$1" ]]
}

# check_revisions HELM NAME ARGUMENT...: an upgrade outdates the old pods, and a rollback the new ones.
check_revisions() {
  local helm=$1 name=$2 values=("${IMAGE[@]}" "${@:3}") old new
  "$helm" install "$name" "$CHART" "${values[@]}" --set-string files.v=1 >/dev/null
  old=$(template_of "$name")
  "$helm" upgrade "$name" "$CHART" "${values[@]}" --set-string files.v=1 --set replicas=2 >/dev/null
  [[ $(template_of "$name") == "$old" ]] # scaling restarts no pod
  starts_as latest "$old"
  "$helm" upgrade "$name" "$CHART" "${values[@]}" --set-string files.v=2 >/dev/null
  new=$(template_of "$name")
  starts_as latest "$new"
  starts_as outdated "$old"
  "$helm" rollback "$name" >/dev/null
  starts_as latest "$(template_of "$name")"
  starts_as outdated "$new"
}

# check_rollbacks HELM NAME ARGUMENT...: upgrades and rollbacks keep the files of old pods, and give new pods theirs.
check_rollbacks() {
  local helm=$1 name=$2 values=("${IMAGE[@]}" "${@:3}") released=$TMP/released-$2 first second
  local -x HELM_MAX_HISTORY=0 # keeps all revisions
  mkdir "$released"
  git archive "$CHART_RELEASE:deploy/helm" | tar -C "$released" -x
  "$helm" install "$name" "$released" "${values[@]}" --set-string files.v=1 >/dev/null
  first=$(mounted "$name")
  "$helm" upgrade "$name" "$CHART" "${values[@]}" --set-string files.v=2 >/dev/null
  second=$(mounted "$name")
  has_version "$first" 1
  "$helm" rollback "$name" 1 >/dev/null
  has_version "$(mounted "$name")" 1
  "$helm" rollback "$name" 2 >/dev/null

  "$helm" upgrade "$name" "$CHART" "${values[@]}" --set-string files.v=3 >/dev/null # revision 5
  "$helm" rollback "$name" >/dev/null # the first change of the pipeline under this chart
  has_version "$(mounted "$name")" 2
  "$helm" rollback "$name" 5 >/dev/null
  "$helm" upgrade "$name" "$CHART" "${values[@]}" --set-string files.v=3 --set replicas=2 >/dev/null
  "$helm" upgrade "$name" "$CHART" "${values[@]}" --set-string files.v=4 >/dev/null # revision 9
  has_version "$second" 2
  "$helm" rollback "$name" >/dev/null
  has_version "$(mounted "$name")" 3
  kubectl delete configmap "$(mounted "$name")" >/dev/null
  "$helm" rollback "$name" 9 >/dev/null
  has_version "$(mounted "$name")" 4
  "$helm" rollback "$name" 5 >/dev/null
  has_version "$(mounted "$name")" 3
  "$helm" rollback "$name" 1 >/dev/null
  has_version "$(mounted "$name")" 1
}

# mounts_as EXTENSION LINE...: the chart takes a pipeline file with these lines for that language.
mounts_as() {
  printf '%s\n' "${@:2}" >"$TMP/text"
  helm template x "$CHART" "${IMAGE[@]}" --set-file "pipeline=$TMP/text" | grep "/etc/tridentd/pipeline.$1" >/dev/null
}

check_languages() {
  local table='CREATE TABLE t (x bigint);'
  mounts_as sql '-- pipeline: x' "SET pipeline = 'x';" "$table"
  mounts_as sql '/*' 'pipeline: x' '*/' "/* - */ set pipeline = 'x';" "$table"
  mounts_as sql "$table" "SET pipeline = 'x';"
  mounts_as yaml '--- # set up with CREATE TABLE' 'pipeline: x'
  mounts_as yaml '# CREATE TABLE t' '{"sources": {}, "pipeline": "x"}'
  refuses 'SET pipeline' mounts_as sql "/* SET pipeline = 'x'; */" "$table"
}

check_chart() {
  local leader volume=(--set-file "pipeline=deploy/checks/visits.yaml")
  local postgres=(--set-file "pipeline=$TMP/postgres.yaml")
  need_release
  CHART=$(echo "$DIST"/tridentd-*.tgz) IMAGE=(--set image.repository=tridentd)
  # shellcheck disable=SC2016 # tridentd expands the variable
  { sed "s/^pipeline: .*/pipeline: check_${RANDOM}_$$/" deploy/checks/visits.yaml
    echo 'ledger: {postgres: {url: "${DATABASE_URL}"}}'; } >"$TMP/postgres.yaml"
  local kafka=(--set-file "pipeline=$TMP/kafka.yaml") cluster=(--set-file "pipeline=$TMP/cluster.yaml")
  local connection='connections: {kafka: {brokers: ["kafka:9092"]}}'
  printf '%s\n' "$connection" 'ledger: {kafka: {}}' | cat deploy/checks/visits.yaml - >"$TMP/kafka.yaml"
  printf '%s\n' "$connection" 'cluster: {slots: 6}' | cat deploy/checks/visits.yaml - >"$TMP/cluster.yaml"
  if [[ -z ${TRIDENTD_TEST_POSTGRES:-} ]]; then
    server postgres
    TRIDENTD_TEST_POSTGRES=$(scripts/servers/postgres.sh address --dir "$TMP/postgres")
  fi
  reserve_ports
  start_cluster

  local render=(helm template x "$CHART" "${IMAGE[@]}")
  refuses image.repository helm template x "$CHART" "${volume[@]}"
  refuses --set-file "${render[@]}"
  refuses --set-file "${render[@]}" --set pipeline=visits.yaml
  refuses twice "${render[@]}" "${volume[@]}" --set replicas=2
  refuses ledger.postgres "${render[@]}" "${volume[@]}" --set storage.mode=postgres
  refuses ledger.kafka "${render[@]}" "${postgres[@]}" --set storage.mode=kafka
  refuses 'need each other' "${render[@]}" "${kafka[@]}" --set storage.mode=cluster
  refuses 'need each other' "${render[@]}" "${cluster[@]}" --set storage.mode=kafka
  printf '%s\n' "SET ledger.postgres.url = 'x';" 'CREATE TABLE t (x bigint);' >"$TMP/postgres.sql"
  refuses 'SET pipeline' "${render[@]}" --set-file "pipeline=$TMP/postgres.sql"
  echo "SET pipeline = 'p';" >>"$TMP/postgres.sql"
  refuses ledger.kafka "${render[@]}" --set-file "pipeline=$TMP/postgres.sql" --set storage.mode=kafka
  "${render[@]}" --set-file "pipeline=$TMP/postgres.sql" --set storage.mode=postgres | grep /etc/tridentd/pipeline.sql >/dev/null
  check_languages
  refuses api.tokenSecret "${render[@]}" "${volume[@]}" --set api.enabled=true,api.tlsAtProxy=true
  refuses api.tlsSecret "${render[@]}" "${volume[@]}" --set api.enabled=true,api.tokenSecret=t
  refuses api.tlsSecret "${render[@]}" "${volume[@]}" --set postgresProtocol.enabled=true
  refuses replicaCount "${render[@]}" "${volume[@]}" --set replicaCount=2

  kubectl create secret generic tokens --from-literal "token=$TOKEN" --from-literal "read=read-$TOKEN"
  kubectl create secret generic database --from-literal "DATABASE_URL=$TRIDENTD_TEST_POSTGRES"
  kubectl create secret tls tls --cert "$TMP/tls.crt" --key "$TMP/tls.key"

  install_chart plain statefulset "${volume[@]}"
  kubectl get pod plain -o json | jq -e '.spec.containers[0].readinessProbe.httpGet.path == "/readyz?migrating=ok"'
  helm upgrade plain "$CHART" --reuse-values --set image.tag=next >/dev/null
  refuses 'lose the state' helm upgrade plain "$CHART" --reuse-values "${postgres[@]}" --set storage.mode=postgres
  helm upgrade plain "$CHART" --reuse-values "${postgres[@]}" >/dev/null
  helm upgrade plain "$CHART" --reuse-values --set storage.mode=postgres >/dev/null
  refuses 'lose the state' helm upgrade plain "$CHART" --reuse-values "${volume[@]}" --set storage.mode=volume
  refuses 'lose the state' helm upgrade plain "$CHART" --reuse-values "${kafka[@]}" --set storage.mode=kafka

  # These pods are not run, because they need Kafka.
  install_chart standbys deployment "${kafka[@]}" --set storage.mode=kafka,replicas=2
  kubectl get pod standbys -o json | jq -e '.spec.containers[0].args | index("--standby")'
  check_rollbacks "$HELM3" three "${kafka[@]}" --set storage.mode=kafka
  check_rollbacks helm four "${kafka[@]}" --set storage.mode=kafka
  check_revisions "$HELM3" ordered-three "${kafka[@]}" --set storage.mode=kafka
  check_revisions helm ordered-four "${kafka[@]}" --set storage.mode=kafka
  install_chart workers deployment "${cluster[@]}" --set storage.mode=cluster,replicas=3
  kubectl get pod workers -o json | jq -e '.spec.containers[0].readinessProbe.httpGet.path == "/readyz"'
  kubectl get pod workers -o json | jq -e '.spec.containers[0].env | any(.name == "TRIDENTD_REVISION")'
  kubectl get poddisruptionbudget standbys workers
  helm upgrade workers "$CHART" --reuse-values --set replicas=6 >/dev/null

  echo 'sinks: {archive: {from: pages, file: {dir: archive}}}' | cat deploy/checks/visits.yaml - >"$TMP/sink.yaml"
  install_chart secure statefulset --set-file "pipeline=$TMP/sink.yaml" -f deploy/checks/values.yaml
  run_pod secure $((PORT + 3))
  local status=(get --cacert "$TMP/tls.crt" "https://127.0.0.1:$((PORT + 4))/api/v1/status")
  refuses 401 "${status[@]}"
  "${status[@]}" -H "Authorization: Bearer read-$TOKEN" | jq -e '.ready and .postgres.listen'
  kubectl get service secure-sql
  eventually compgen -G "$TMP/secure-$((PORT + 3))/var/lib/tridentd/pipeline.output/archive/*.jsonl"

  install_chart replicated deployment "${postgres[@]}" --set 'storage.mode=postgres,replicas=2,secrets.env={database}' \
    --set api.enabled=true,api.tokenSecret=tokens,api.tlsAtProxy=true
  kubectl get poddisruptionbudget replicated
  run_pod replicated $((PORT + 5))
  leader=$!
  eventually get "http://127.0.0.1:$((PORT + 5))/readyz"
  run_pod replicated $((PORT + 7)) "DATABASE_URL=postgres:///absent?host=$TMP/absent"
  kill -TERM $!
  wait $! || true
  run_pod replicated $((PORT + 7))
  refuses 503 get "http://127.0.0.1:$((PORT + 7))/readyz"
  kill -TERM "$leader"
  wait "$leader"
  eventually get "http://127.0.0.1:$((PORT + 7))/readyz"
}
