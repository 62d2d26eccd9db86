{{- /*
The chart of 0.5.0 keeps its backups on one claim, which this chart does not render for pods with their own volumes for backups.
Helm keeps that claim, but a GitOps tool would prune it. Such a tool cannot show the chart whether the claim exists, so this policy
refuses the deletion. Argo CD applies it in an earlier wave than it prunes.
*/}}
{{- if and (include "lockstep.isOffline" .) (include "lockstep.hasBackupClaims" .) (eq (include "lockstep.rollouts" .) "guarded") }}
{{- $policy := print "backups." (include "lockstep.policy" .) }}
{{- $claim := print (include "lockstep.name" .) "-backups" }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  annotations: {argocd.argoproj.io/sync-wave: "-1"}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote .Release.Namespace }}}
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [persistentvolumeclaims], operations: [DELETE]}
  matchConditions:
    # A deletion of many claims has no name in its request.
    - name: the-claim
      expression: oldObject.metadata.name == '{{ $claim }}'
  validations:
    - expression: >-
        has(namespaceObject.metadata.deletionTimestamp) ||
        (has(oldObject.metadata.annotations) && 'lockstep/delete' in oldObject.metadata.annotations)
      message: >-
        this claim may hold backups of the chart 0.5.0: to keep it, set backups.volume.onDataVolume=true;
        to delete it, first run kubectl annotate pvc/{{ $claim }} lockstep/delete=true
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  annotations: {argocd.argoproj.io/sync-wave: "-1"}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
{{- end }}
