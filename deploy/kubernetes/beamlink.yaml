# beamlink in Kubernetes, beside BEAM nodes with long names. It asks the API for the nodes behind the service of the application, so
# this file stays as it is when the application scales. First:
#
#   kubectl create secret generic beamlink --from-file=cookie=/path/to/cookie
#   kubectl label service app beam-cluster=app
#
# where `app` is the headless service of the BEAM nodes. Give their pods the label `beam-cluster: app`, too: the network policy at
# the end lets in nobody else.
#
# The image is in no registry. Load it from the archive of the release (`docker load`), push it to
# yours, and change `image` below.
#
# To keep a continuous backup of ExESDB (docs/BACKUP.md), uncomment `--backup`, its mount and
# `volumeClaimTemplates`. Delete an existing StatefulSet first, because its claims cannot change.
#
# One replica, always: two nodes of one name cannot be in a cluster.

# The only right is to list the addresses behind services.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: beamlink
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: beamlink
rules:
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
  # Add `pods` for `mode=pods`. That right also reveals the environment variables of all pods.
  - apiGroups: [""]
    resources: [endpoints]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: beamlink
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: beamlink}
subjects:
  - {kind: ServiceAccount, name: beamlink}
---
# A headless service gives the pod a name that resolves to its own address, which is what peers dial.
apiVersion: v1
kind: Service
metadata:
  name: beamlink
  labels: {app.kubernetes.io/name: beamlink}
spec:
  clusterIP: None
  # Peers dial it while it is not ready: it becomes so by their connections.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: beamlink}
  ports:
    - {name: epmd, port: 4369}
    - {name: dist, port: 9100}
    - {name: http, port: 4000}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: beamlink
  labels: {app.kubernetes.io/name: beamlink}
spec:
  serviceName: beamlink
  replicas: 1
  # Otherwise a corrected manifest would wait for ever until the old pod is ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: beamlink}
  template:
    metadata:
      # None that the application's service selects: its nodes would take this pod for one of them, and dial it again and again.
      labels: {app.kubernetes.io/name: beamlink}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "4000"
    spec:
      serviceAccountName: beamlink
      automountServiceAccountToken: true
      # Else Kubernetes sets variables for each service, such as EX_ESDB_CLUSTER_PORT=tcp://10.96.0.12:45892.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 15
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        # Otherwise each start would let the group read the files of the backup.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: beamlink
          image: beamlink:0.5.0
          imagePullPolicy: IfNotPresent
          args:
            - join
            - --name=zz_maint_beamlink@$(POD_NAME).beamlink.$(POD_NAMESPACE).svc.cluster.local
            # Each node says its name: app@10.0.0.7, or app@app-0.app.default.svc.cluster.local.
            - --discover=kubernetes=beam-cluster=app
            # The networks of most clusters carry neither broadcast nor multicast.
            - --no-gossip
            - --dist-port=9100
            - --cookie-file=/secrets/cookie
            # Below the volume, which belongs to root: it must be a folder of beamlink's own.
            - --state-dir=/state/beamlink
            - --http=0.0.0.0:4000
            - --ready-when=1
            # - --backup=/backup/events
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports:
            - {name: epmd, containerPort: 4369}
            - {name: dist, containerPort: 9100}
            - {name: http, containerPort: 4000}
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 2
            failureThreshold: 30
          # Fails only if the loop that sends ticks has stopped. A lost peer must not restart the pod.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
          resources:
            requests: {cpu: 50m, memory: 32Mi}
            limits: {memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: secrets, mountPath: /secrets, readOnly: true}
            - {name: state, mountPath: /state}
            # - {name: backup, mountPath: /backup}
      volumes:
        - name: secrets
          secret: {secretName: beamlink, defaultMode: 0440}
        # Outlives a restart of the container, which is what has to wait.
        - name: state
          emptyDir: {}
  # volumeClaimTemplates:
  #   - metadata: {name: backup}
  #     spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
---
# A node with the cookie can run code on every BEAM node, so only nodes of the cluster may reach the distribution ports.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: beamlink
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: beamlink}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {beam-cluster: app}
      ports:
        - {port: 4369}
        - {port: 9100}
    # Probes and Prometheus.
    - ports:
        - {port: 4000}
