# An image built from packaging/Dockerfile, in a registry that your cluster can reach.
image: weir:0.3.0
# That of the image: amd64 or arm64. The pods run only on such machines.
architecture: amd64

# A Secret that you create, with two entries:
#   cluster.secret  random text by which the nodes recognise each other
#   keys            API keys, one NAME:ROLE:SHA256 per line
secretName: weir

# The first three pods form the cluster. A further pod waits until you run `weir node add POD`.
replicas: 3

storage:
  size: 50Gi
  className: ""  # empty: the default class

# The server stays within WEIR_LIMITS_MEMORY, and each running query can take 512 MiB more.
resources:
  requests: {cpu: "1", memory: 1Gi}
  limits: {memory: 4Gi}

# Names under which browsers reach the service, such as the host of your Ingress.
hosts: []

# Any other setting, as its environment variable.
env:
  WEIR_LIMITS_MEMORY: 512MiB

clusterDomain: cluster.local
