# A health check and a restart action for Pipelines in Argo CD:
#
#   kubectl patch configmap argocd-cm --namespace argocd --patch-file example/argocd/pipeline.yaml
data:
  resource.customizations.health.kubernetes.lol_Pipeline: |
    local status = obj.status
    if status == nil or status.phase == nil or status.observedGeneration ~= obj.metadata.generation then
      return { status = "Progressing", message = "the operator has not looked at it yet" }
    end
    local known = { Ready = "Healthy", Degraded = "Degraded", Invalid = "Degraded", Paused = "Suspended", Hibernated = "Suspended" }
    return { status = known[status.phase] or "Progressing", message = status.phaseReason or status.phase }
  resource.customizations.actions.kubernetes.lol_Pipeline: |
    discovery.lua: |
      return { restart = { disabled = false } }
    definitions:
      - name: restart
        action.lua: |
          local os = require("os")
          if obj.metadata.annotations == nil then
            obj.metadata.annotations = {}
          end
          obj.metadata.annotations["kubectl.kubernetes.io/restartedAt"] = os.date("!%Y-%m-%dT%H:%M:%SZ")
          return obj
