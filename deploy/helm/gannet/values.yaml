# 1, 3 or 5. Three nodes survive the loss of one, five the loss of two.
replicas: 3

image:
  repository: localhost/gannet
  tag: "" # Default: the chart's appVersion.
  digest: "" # sha256:..., to pin the image.
  pullPolicy: IfNotPresent
  pullSecrets: [] # Names of Secrets.

# One volume for each node. Every node stores all data. Kubernetes refuses to change these two after installation;
# deploy/docs/kubernetes.md tells how to enlarge the volumes.
storage:
  size: 20Gi
  className: "" # Default: the cluster's default class.

resources:
  requests: {cpu: 500m, memory: 512Mi}

# One account for each ocis or other application. An account has one user, with the account's name.
# Accounts do not see each other's streams, registry or caches. `ocis: null` removes the default one.
accounts:
  ocis: {}
  # second:
  #   password: ...      # Default: generated.
  #   maxStorage: 10Gi
  #   maxStreams: 100
  #   serviceAccounts: [shop/orders, jobs/*] # Their pods log in with a token for auth.tokenAudience.
  #   maxMessagesPerSecond: 10000  # On each node. Faster publishers are slowed down.
  #   maxBytesPerSecond: 10Mi

# A front on each Kubernetes node keeps an ocis working when a machine of the cluster is lost. The fronts must run
# wherever that ocis runs.
front:
  accounts: [] # For example [ocis].
  token: false # The fronts log in at the nodes with a service-account token instead of the password.
  tokenSeconds: 3600 # How long such a token is valid, also after its pod is deleted. At least 600.
  nodeSelector: {}
  tolerations: []
  resources:
    requests: {cpu: 50m, memory: 32Mi}

auth:
  # Passwords are generated at installation and kept by upgrades. Tools that render the chart without access to the
  # cluster (helm template, Argo CD) would generate new ones each time: give them an existingSecret or the passwords.
  # An existing Secret has the keys `route`, `admin`, and `account-NAME` for each account.
  existingSecret: ""
  routePassword: ""
  adminPassword: ""
  # Adds the system user `monitor`, which can only ask for reports. Its password is the Secret's key `monitor`.
  monitor: false
  # The account of clients that send no credentials. Empty: they are refused.
  anonymousAccount: ""
  # The audience of service-account tokens. Give each release in a cluster its own.
  tokenAudience: gannet

# Secrets with tls.crt and tls.key, and ca.crt where noted. Renewed certificates are used without a restart.
tls:
  clients:
    secretName: "" # The certificate must name FULLNAME.NAMESPACE.svc. Fronts, Jobs and `helm test` need ca.crt.
    verify: false # Require a client certificate that ca.crt has signed.
    allowPlain: false # Also accept clients without TLS.
  cluster:
    secretName: "" # With ca.crt. The certificate must name *.FULLNAME-nodes.NAMESPACE.svc.

# Encryption at rest. The Secret is yours, so that no upgrade can replace it: without it the data is lost.
encryption:
  secretName: ""
  key: key # The Secret's entry with the key. Empty, with previousKey: switches encryption off.
  previousKey: "" # The entry with the key before a change.

# "ocis" switches on the built-in policies for ocis and OpenCloud (deploy/docs/policies.md).
profile: ""
# Rules that set limits and timeouts by name, for example {stream: main-queue, set: {max_age: 720h}}.
policies: []

# Appended to the config file, for example "max_payload: 8MB". The keys of its blocks `jetstream`, `cluster` and
# `leafnodes` are added to the chart's; any other block replaces the chart's.
extraConfig: ""
# With extraConfig or policies, a Job checks the config before an installation or upgrade, and stops it if the config is wrong.
checkConfig: true

# How long `helm test`, a backup and a restore wait for the cluster, and a salvage for its node to stop.
waitSeconds: 90

# The feature level of the previous version, while you try a new one (deploy/docs/upgrading.md). 0: none.
maxFeatureLevel: 0

service:
  type: ClusterIP
  annotations: {}

# Only Gannet's own pods reach the cluster port. The two lists are NetworkPolicy peers; an empty list allows all.
networkPolicy:
  enabled: true
  clients: []
  monitoring:
    - podSelector: {}
    - namespaceSelector: {}
      podSelector:
        matchLabels: {app.kubernetes.io/name: prometheus}

# Runs `gannet backup` on a schedule, into a volume of its own that outlives the release.
backup:
  enabled: false
  follow: false # A Deployment that also archives every change, in place of the CronJob.
  schedule: "17 2 * * *"
  keep: 7
  existingClaim: "" # Default: a new claim with the next two values.
  size: 40Gi
  className: ""
  resources:
    requests: {cpu: 100m, memory: 128Mi}

# A Job that restores a backup from the backup's claim into this release, which must have no streams yet.
restore:
  enabled: false
  name: "" # One backup. Default: all that the claim has of the last cluster with data.
  until: "" # As for gannet restore --until; with a name, latest adds the log after that backup.
  accounts: [] # Default: all.
  resume: false # Continue a restore that was interrupted.

# Stops ALL nodes, and runs `gannet salvage` on the volume of one. Read deploy/docs/kubernetes.md first.
salvage:
  enabled: false
  pod: 0
  flags: []

# podMonitor and rules need the Prometheus Operator. Enable rules and dashboard in one release only.
monitoring:
  podMonitor: {enabled: false, labels: {}}
  rules: {enabled: false, labels: {}}
  dashboard:
    enabled: false
    labels: {grafana_dashboard: "1"}

# Topology keys to spread the pods over, each with its whenUnsatisfiable.
spread:
  kubernetes.io/hostname: DoNotSchedule
  topology.kubernetes.io/zone: ScheduleAnyway

# On OpenShift, set the three ids to null.
podSecurityContext:
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}

# For the nodes' pods. They get no token.
serviceAccount: {create: false, name: "", annotations: {}}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

fullnameOverride: ""
commonLabels: {} # For all objects and pods.
podLabels: {}
podAnnotations: {}
nodeSelector: {}
affinity: {}
tolerations: []
priorityClassName: ""
