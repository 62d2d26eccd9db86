{{- /*
With podManagementPolicy Parallel, the StatefulSet controller deletes the last outdated pod even if an earlier one is down.
These policies refuse that deletion, and the controller tries again when a pod changes.

They outlive the release. A rollback to a chart without them stays guarded that way. And once no binding has a StatefulSet as its
parameter, kube-apiserver stops watching StatefulSets until it restarts (kubernetes/kubernetes#130887), which would disarm the next release.
*/}}
{{- define "lockstep.rolloutPolicy" }}
{{- $root := .root }}
{{- $policy := printf "%s.%s" .prefix (include "lockstep.policy" $root) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  paramKind: {{ toJson .paramKind }}
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote $root.Release.Namespace }}}
    objectSelector:
      matchLabels: { {{- include "lockstep.selector" $root -}} }
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [DELETE]}
  matchConditions:
    # The controller's user depends on the distribution. kubectl and the garbage collector always name a propagation policy.
    - name: by-the-controller
      expression: >-
        request.userInfo.username == 'system:serviceaccount:kube-system:statefulset-controller' ||
        !has(request.options.propagationPolicy)
    # Another program may take the name after the release is gone.
    - name: our-pod
      expression: oldObject.spec.containers.exists(one, one.name == 'lockstep')
    - name: a-ready-member
      expression: >-
        oldObject.metadata.name.matches('^{{ include "lockstep.name" $root }}-[0-9]+$') &&
        !has(oldObject.metadata.deletionTimestamp) && has(oldObject.status.conditions) &&
        oldObject.status.conditions.exists(one, one.type == 'Ready' && one.status == 'True')
  validations:
    - expression: {{ join " || " .allowedIf | quote }}
      message: {{ quote .message }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  policyName: {{ $policy }}
  paramRef: {{ merge (dict "namespace" $root.Release.Namespace "parameterNotFoundAction" "Allow") .paramRef | toJson }}
  validationActions: [Deny]
{{- end }}

{{- if eq (include "lockstep.rollouts" .) "guarded" }}
{{- $name := include "lockstep.name" . }}

{{- $is_scaled_away := printf "int(oldObject.metadata.name.substring(%d)) >= params.spec.replicas" (add1 (len $name)) }}
{{- $all_are_ready := "has(params.status.readyReplicas) && params.status.readyReplicas >= params.spec.replicas && params.status.readyReplicas >= params.status.replicas" }}
{{- include "lockstep.rolloutPolicy" (dict "root" . "prefix" "ready"
  "paramKind" (dict "apiVersion" "apps/v1" "kind" "StatefulSet") "paramRef" (dict "name" $name)
  "allowedIf" (list "has(params.metadata.deletionTimestamp)" $is_scaled_away $all_are_ready)
  "message" "another member is not ready, and the quorum may need this one: the rollout goes on when all pods are ready") }}

{{- /* The set's status counts a pod as ready until the kubelet has stopped it, for example in a drain. */}}
{{- $is_no_member := printf "!params.metadata.name.matches('^%s-[0-9]+$')" $name }}
{{- include "lockstep.rolloutPolicy" (dict "root" . "prefix" "stopping"
  "paramKind" (dict "apiVersion" "v1" "kind" "Pod") "paramRef" (dict "selector" (dict "matchLabels" (include "lockstep.selector" . | fromYaml)))
  "allowedIf" (list $is_no_member "!has(params.metadata.deletionTimestamp)")
  "message" "another member is stopping, and the quorum may need this one: the rollout goes on when all pods are ready") }}
{{- end }}
