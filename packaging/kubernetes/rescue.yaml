# After a lost quorum: saves a stopped member's data as the backup `rescue`. Run it for each surviving volume:
# name the volume in the last line, and give each backup a name of its own.
apiVersion: batch/v1
kind: Job
metadata:
  name: lockstep-rescue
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
        - name: rescue
          image: lockstep:0.5.0
          command: [lockstep, backup, create, /backups/rescue, --data-dir=/var/lib/lockstep/data]
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: backups, mountPath: /backups}
            - {name: data, mountPath: /var/lib/lockstep}
      volumes:
        - {name: backups, persistentVolumeClaim: {claimName: lockstep-backups}}
        - {name: data, persistentVolumeClaim: {claimName: data-lockstep-0}}
