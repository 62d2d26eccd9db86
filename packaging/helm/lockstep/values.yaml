# The guide is docs/operations/kubernetes.md. The chart names Secrets and never contains one.

image:
  repository: ""  # required: the registry and name under which you pushed the image
  tag: ""  # default: the chart's version
  pullPolicy: IfNotPresent
  pullSecrets: []

# The name of all objects. It cannot change later. Default: the release's name, or RELEASE-CHART in a subchart.
fullnameOverride: ""
# A parent chart may also set `enabled`, for its `condition`.

replicas: 3
# To lower `replicas` by one, first remove the last pod's member from the cluster, and name that pod here.
removedMember: ""
# Stops all pods and keeps their volumes.
paused: false
# guarded: admission policies hold a rollout while a pod is not ready. They need Kubernetes 1.30, or `manual` applies.
# manual: a pod gets its changes when you delete it.
# unguarded: only `helm upgrade` checks the pods, once, before it starts.
rollouts: guarded

# Kubernetes does not let these two change after the installation.
storage:
  size: 10Gi
  className: ""  # default: that of the Kubernetes cluster

# A node sizes its caches by the memory limit.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 2Gi}

zones:
  # How strictly the pods are spread over zones: required, preferred or none.
  spread: preferred

tls:
  # A Secret with tls.crt, tls.key and ca.crt. Decide before the first start.
  secret: ""
  # The common name of that certificate. Only it is admitted as a peer.
  commonName: lockstep

auth:
  # A Secret with ETCD_JOIN_USER and ETCDCTL_USER. Default: NAME-root, if it exists.
  rootSecret: ""

encryption:
  # A Secret with the key for encryption at rest.
  secret: ""
  key: key  # the entry with the current key
  previousKey: ""  # during a rotation, the entry with the key before it
  disable: false  # decrypts the volumes; remove `secret` only once all pods have restarted with this

backups:
  # A Secret whose entry `key` encrypts all backups. With S3 or encryption at rest, set this or `unencrypted`.
  keySecret: ""
  unencrypted: false
  # The leader writes to a second volume of its pod, which outlives the release.
  volume:
    enabled: true
    schedule: "17 3 * * *"  # cron, in UTC. Uneven times are spread evenly
    keepDays: 7  # as many backups are kept as the schedule takes in this time
    # Kubernetes does not let these two change after the installation.
    size: 50Gi
    className: ""
    # Keeps at most two backups on the data volume instead. For a release that began without the second volume.
    onDataVolume: false
    pruneImage: busybox:1.37  # has `cp`, with which recovery.rescue takes those backups off the data volume
  # The leader writes to S3.
  s3:
    url: ""  # s3://BUCKET/PREFIX
    region: ""
    endpoint: ""  # for a server other than AWS
    schedules: ["daily:every=1d:offset=3h:keep=7"]
    # Required with a URL: web-identity, container (EKS Pod Identity), instance or secret.
    credentials: ""
    roleArn: ""  # for web-identity
    audience: sts.amazonaws.com  # of the service account's token
    secret: ""  # for secret: it has AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY

serviceAccount:
  create: true
  name: ""  # default: the name of the other objects
  annotations: {}

# For S3 and STS. Peers and clients never use a proxy.
proxy:
  https: ""  # http://HOST:PORT
  http: ""
  noProxy: ""
  # For URLs with a password: a Secret with HTTPS_PROXY or HTTP_PROXY.
  secret: ""

# These need the Prometheus Operator.
monitoring:
  serviceMonitor: false
  prometheusRule: false
  job: ""  # default: the name of the objects. Clusters that share a Prometheus need different ones
  interval: 15s
  labels: {}  # by which Prometheus selects both objects

networkPolicy:
  enabled: true
  # Who may reach the client ports besides the pods of the namespace, as NetworkPolicy peers.
  clients: []

# After a lost quorum, and only while `paused`.
recovery:
  rescue: []  # the ordinals of the pods whose volumes are saved as backups
  restore: []  # the backups from which one pod's volume is created

# Your own service or a hub takes the same flags.
command: [lockstep, serve]
extraArgs: []  # such as --quota-backend-bytes=8000000000
env:
  ETCD_AUTO_COMPACTION_RETENTION: 1h
extraPorts: []  # the client ports of further keyspaces
extraVolumes: []
extraVolumeMounts: []
podAnnotations: {}
podLabels: {}
# Any ids work. Set them to null where the platform assigns them, as OpenShift does.
podSecurityContext:
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
nodeSelector: {}
tolerations: []
priorityClassName: ""
