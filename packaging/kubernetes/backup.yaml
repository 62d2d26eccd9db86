# A daily backup. Backups that are more than a week old are deleted, but only after a new one has been verified.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: lockstep-backups
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 50Gi}}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: lockstep-backup
spec:
  schedule: "17 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 3600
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
          initContainers:
            - name: backup
              image: lockstep:0.5.0
              command: [lockstep, backup, create, /backups/$(POD), "--endpoints=$(SCHEME)://lockstep.$(NAMESPACE).svc:2379"]
              envFrom:
                - configMapRef: {name: lockstep}
                - secretRef: {name: lockstep-root, optional: true}
              env:
                - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
                - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: tls, mountPath: /tls, readOnly: true}
          containers:
            - name: prune
              image: busybox:1.37
              command: [find, /backups, -maxdepth, "1", -name, "lockstep-backup-*", -mtime, "+6", -print, -exec, rm, "{}", ";"]
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
              volumeMounts:
                - {name: backups, mountPath: /backups}
          volumes:
            - {name: backups, persistentVolumeClaim: {claimName: lockstep-backups}}
            - {name: tls, secret: {secretName: lockstep-tls, optional: true}}
