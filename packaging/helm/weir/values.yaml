# An image built from packaging/Dockerfile, in a registry that your cluster can reach.
image: weir:0.10.0
# That of the image: amd64 or arm64. The pods run only on such machines.
architecture: amd64
# Secrets for a private registry, such as [{name: registry}].
imagePullSecrets: []

# A Secret that you create, with two entries:
#   cluster.secret  random text by which the nodes recognise each other
#   keys            API keys, one NAME:ROLE:SHA256 per line
# Each of its entries is a file in /etc/weir, so it can also hold the secret files of connections.
# An entry is not needed if `env` has WEIR_CLUSTER_SECRET or WEIR_AUTH_KEYS in its place.
secretName: weir

# The first three pods form the cluster. A further pod waits until you run `weir node add POD`.
replicas: 3

# Kubernetes fixes both at the installation, so an upgrade keeps them. The manual's runbooks say how to enlarge a disk.
storage:
  size: 50Gi
  className: ""  # empty: the default class

# The server stays within WEIR_LIMITS_MEMORY, and each running query can take 512 MiB more.
resources:
  requests: {cpu: "1", memory: 1Gi}
  limits: {memory: 4Gi}

# Names under which browsers reach the service, such as the host of your Ingress.
hosts: []

# Any other setting, as its environment variable. A value is text, a number, a boolean, or a reference such as
# {valueFrom: {secretKeyRef: {name: aws, key: secret}}}. The Services get each port that is switched on here:
#   WEIR_KAFKA_LISTEN: 0.0.0.0:9092
#   WEIR_POSTGRES_LISTEN: 0.0.0.0:5432
#   WEIR_TCP_LISTENERS: '[{ address = "0.0.0.0:5514", stream = "logs", format = "syslog", from = ["10.0.0.0/8"] }]'
# This lets admins add connections to these hosts in the page:
#   WEIR_OUTBOUND_ALLOW: hooks.slack.com,*.db.internal:5432
# These switch on the continuous backup, with the bucket's secret in the entry vault.secret of the Secret:
#   WEIR_CONNECTIONS: '{ vault = { url = "s3://KEY_ID@bucket/weir", secret_file = "/etc/weir/vault.secret" } }'
#   WEIR_ARCHIVE_TO: vault
env:
  WEIR_LIMITS_MEMORY: 512MiB

# Of the Service for clients.
service:
  type: ClusterIP
  loadBalancerSourceRanges: []  # the networks that a LoadBalancer admits, such as [10.0.0.0/8]; empty: all
  annotations: {}

# The pods' identity in a cloud, such as a role for S3. They never get a token for the Kubernetes API.
serviceAccount:
  create: false
  name: ""  # empty: the release's name if it is created, otherwise the namespace's default account
  annotations: {}

# The pods run as user and group 65532. Set this where the platform chooses the user and the fsGroup, as OpenShift does.
platformAssignsUser: false

# These go into the pods as Kubernetes defines them.
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}  # unless it has a podAntiAffinity, the pods prefer different machines
extraVolumes: []
extraVolumeMounts: []

# The pods prefer different zones; DoNotSchedule requires that. An entry without a labelSelector counts these pods.
topologySpreadConstraints:
  - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}

clusterDomain: cluster.local
