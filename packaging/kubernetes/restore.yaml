# Restores a backup into a new volume for lockstep-0, which the other pods then join. Replace `rescue` with the backup's name.
# For several survivors, repeat that line.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-lockstep-0
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 10Gi}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: lockstep-restore
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: restore
          image: lockstep:0.5.0
          command:
            - lockstep
            - backup
            - restore
            - /backups/rescue
            - --name=lockstep-0
            - --data-dir=/var/lib/lockstep/data
            - --initial-advertise-peer-urls=$(SCHEME)://lockstep-0.lockstep-peers.$(NAMESPACE).svc:2380
          envFrom:
            - configMapRef: {name: lockstep}
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: backups, mountPath: /backups}
            - {name: data, mountPath: /var/lib/lockstep}
      volumes:
        - {name: backups, persistentVolumeClaim: {claimName: lockstep-backups}}
        - {name: data, persistentVolumeClaim: {claimName: data-lockstep-0}}
