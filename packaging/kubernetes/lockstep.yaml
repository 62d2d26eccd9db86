# A cluster of three members. The guide is docs/operations/kubernetes.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: lockstep
data:
  ETCD_AUTO_COMPACTION_RETENTION: 1h
  # For TLS, create the Secret lockstep-tls, set this to https and uncomment the lines below, all before the first start.
  SCHEME: http
  # ETCD_CERT_FILE: /tls/tls.crt
  # ETCD_KEY_FILE: /tls/tls.key
  # ETCD_TRUSTED_CA_FILE: /tls/ca.crt
  # ETCD_PEER_CERT_FILE: /tls/tls.crt
  # ETCD_PEER_KEY_FILE: /tls/tls.key
  # ETCD_PEER_TRUSTED_CA_FILE: /tls/ca.crt
  # ETCD_PEER_CERT_ALLOWED_CN: lockstep
  # ETCDCTL_CERT: /tls/tls.crt
  # ETCDCTL_KEY: /tls/tls.key
  # ETCDCTL_CACERT: /tls/ca.crt
---
apiVersion: v1
kind: Service
metadata:
  name: lockstep
spec:
  selector: {app.kubernetes.io/name: lockstep}
  ports:
    - {name: client, port: 2379}
---
apiVersion: v1
kind: Service
metadata:
  name: lockstep-peers
spec:
  clusterIP: None
  # Members must find each other before they can become ready.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: lockstep}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
    - {name: metrics, port: 2381}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lockstep
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: lockstep}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: lockstep
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: lockstep}
  ingress:
    - ports: [{port: 2380}]
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: lockstep}
    # Add the namespaces of other clients here.
    - ports: [{port: 2379}]
      from:
        - podSelector: {}
    - ports: [{port: 2381}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: lockstep
spec:
  replicas: 3
  serviceName: lockstep-peers
  # No pod is ready without a quorum, so none may wait for another to be ready.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: lockstep}
  template:
    metadata:
      labels: {app.kubernetes.io/name: lockstep}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: lockstep}
      containers:
        - name: lockstep
          image: lockstep:0.5.0
          command:
            - lockstep
            - serve
            - --name=$(POD)
            - --data-dir=/var/lib/lockstep/data
            - --listen-client-urls=$(SCHEME)://0.0.0.0:2379
            - --listen-peer-urls=$(SCHEME)://0.0.0.0:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --advertise-client-urls=$(SCHEME)://$(POD).$(PEERS):2379
            - --initial-advertise-peer-urls=$(SCHEME)://$(POD).$(PEERS):2380
            - --initial-cluster-state=auto
            - --join=$(SCHEME)://$(PEERS):2379
            # This list stays as it is when you scale.
            - "--initial-cluster=lockstep-0=$(SCHEME)://lockstep-0.$(PEERS):2380,\
              lockstep-1=$(SCHEME)://lockstep-1.$(PEERS):2380,\
              lockstep-2=$(SCHEME)://lockstep-2.$(PEERS):2380"
          envFrom:
            - configMapRef: {name: lockstep}
            - secretRef: {name: lockstep-root, optional: true}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: PEERS, value: lockstep-peers.$(NAMESPACE).svc}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 900
          # /livez needs no quorum, because a restart would not bring one back.
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
          resources:
            requests: {cpu: 250m, memory: 1Gi}
            limits: {memory: 2Gi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/lockstep}
            - {name: tls, mountPath: /tls, readOnly: true}
      volumes:
        - {name: tls, secret: {secretName: lockstep-tls, optional: true}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
