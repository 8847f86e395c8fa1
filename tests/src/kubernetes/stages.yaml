# Lifecycle stages of simulated nodes and pods, for kwok (https://kwok.sigs.k8s.io/docs/user/stages-configuration/).
# The image tag selects a pod's behaviour: `missing` cannot be pulled, and `failing` exits with 1.
apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata: { name: node-ready }
spec:
  resourceRef: { apiGroup: v1, kind: Node }
  selector:
    matchExpressions:
      - { key: '.status.conditions.[] | select(.type == "Ready") | .status', operator: NotIn, values: ["True"] }
  next:
    statusTemplate: |
      {{ $now := Now }}
      conditions:
      {{ range NodeConditions }}
      - type: {{ .type | Quote }}
        status: {{ .status | Quote }}
        reason: {{ .reason | Quote }}
        message: {{ .message | Quote }}
        lastHeartbeatTime: {{ $now | Quote }}
        lastTransitionTime: {{ $now | Quote }}
      {{ end }}
      addresses:
      - { type: InternalIP, address: {{ NodeIP | Quote }} }
      # The API server would look up the node's name in the machine's DNS. It refuses to proxy to this one.
      - { type: Hostname, address: localhost }
      capacity: { cpu: "8", memory: 32Gi, pods: "110" }
      allocatable: { cpu: "8", memory: 32Gi, pods: "110" }
      nodeInfo:
        architecture: amd64
        operatingSystem: linux
        kubeletVersion: v1.35.4
        kubeProxyVersion: ""
        containerRuntimeVersion: kwok
        kernelVersion: ""
        osImage: ""
        bootID: ""
        machineID: ""
        systemUUID: ""
      phase: Running
---
# The lease signals liveness. This stage is for clients that read the heartbeat times of the node conditions.
apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata: { name: node-heartbeat }
spec:
  resourceRef: { apiGroup: v1, kind: Node }
  selector:
    matchExpressions:
      - { key: '.status.conditions.[] | select(.type == "Ready") | .status', operator: In, values: ["True"] }
  delay: { durationMilliseconds: 240000, jitterDurationMilliseconds: 300000 }
  next:
    statusTemplate: |
      {{ $now := Now }}
      conditions:
      {{ range .status.conditions }}
      - { type: {{ .type | Quote }}, lastHeartbeatTime: {{ $now | Quote }} }
      {{ end }}
---
apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata: { name: pod-runs }
spec:
  resourceRef: { apiGroup: v1, kind: Pod }
  selector:
    matchExpressions:
      - { key: .metadata.deletionTimestamp, operator: DoesNotExist }
      - { key: .status.podIP, operator: DoesNotExist }
      - { key: '[.spec.containers[].image | endswith(":missing")] | any', operator: In, values: ["false"] }
  next:
    statusTemplate: |
      {{ $now := Now }}
      phase: Running
      startTime: {{ $now | Quote }}
      hostIP: {{ NodeIPWith .spec.nodeName | Quote }}
      podIP: {{ PodIPWith .spec.nodeName (or .spec.hostNetwork false) (or .metadata.uid "") .metadata.name .metadata.namespace | Quote }}
      conditions:
      - { type: Initialized, status: "True", lastTransitionTime: {{ $now | Quote }} }
      - { type: ContainersReady, status: "True", lastTransitionTime: {{ $now | Quote }} }
      - { type: Ready, status: "True", lastTransitionTime: {{ $now | Quote }} }
      containerStatuses:
      {{ range .spec.containers }}
      - name: {{ .name | Quote }}
        image: {{ .image | Quote }}
        imageID: ""
        ready: true
        started: true
        restartCount: 0
        state: { running: { startedAt: {{ $now | Quote }} } }
      {{ end }}
---
apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata: { name: pod-lacks-image }
spec:
  resourceRef: { apiGroup: v1, kind: Pod }
  selector:
    matchExpressions:
      - { key: .metadata.deletionTimestamp, operator: DoesNotExist }
      - { key: .status.podIP, operator: DoesNotExist }
      - { key: '[.spec.containers[].image | endswith(":missing")] | any', operator: In, values: ["true"] }
  next:
    event: { type: Warning, reason: Failed, message: "Failed to pull image: not found" }
    statusTemplate: |
      {{ $now := Now }}
      phase: Pending
      startTime: {{ $now | Quote }}
      hostIP: {{ NodeIPWith .spec.nodeName | Quote }}
      podIP: {{ PodIPWith .spec.nodeName (or .spec.hostNetwork false) (or .metadata.uid "") .metadata.name .metadata.namespace | Quote }}
      conditions:
      - { type: Initialized, status: "True", lastTransitionTime: {{ $now | Quote }} }
      - { type: ContainersReady, status: "False", reason: ContainersNotReady, lastTransitionTime: {{ $now | Quote }} }
      - { type: Ready, status: "False", reason: ContainersNotReady, lastTransitionTime: {{ $now | Quote }} }
      containerStatuses:
      {{ range .spec.containers }}
      - name: {{ .name | Quote }}
        image: {{ .image | Quote }}
        imageID: ""
        ready: false
        started: false
        restartCount: 0
        state: { waiting: { reason: ErrImagePull, message: {{ printf "%s: not found" .image | Quote }} } }
      {{ end }}
---
apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata: { name: pod-waits-for-image }
spec:
  resourceRef: { apiGroup: v1, kind: Pod }
  selector:
    matchExpressions:
      - { key: .metadata.deletionTimestamp, operator: DoesNotExist }
      - { key: '.status.containerStatuses.[].state.waiting.reason', operator: In, values: [ErrImagePull] }
  delay: { durationMilliseconds: 2000 }
  next:
    statusTemplate: |
      containerStatuses:
      {{ range .spec.containers }}
      - name: {{ .name | Quote }}
        image: {{ .image | Quote }}
        imageID: ""
        ready: false
        started: false
        restartCount: 0
        state: { waiting: { reason: ImagePullBackOff, message: {{ printf "Back-off pulling image %q" .image | Quote }} } }
      {{ end }}
---
# Restores a pod after its unreachable node has recovered.
apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata: { name: pod-is-ready-again }
spec:
  resourceRef: { apiGroup: v1, kind: Pod }
  selector:
    matchExpressions:
      - { key: .metadata.deletionTimestamp, operator: DoesNotExist }
      - { key: .status.phase, operator: In, values: [Running] }
      - { key: '.spec.readinessGates.[]', operator: DoesNotExist }
      - { key: '.status.conditions.[] | select(.type == "ContainersReady") | .status', operator: In, values: ["True"] }
      - { key: '.status.conditions.[] | select(.type == "Ready") | .status', operator: In, values: ["False"] }
  next:
    statusTemplate: |
      conditions:
      - { type: Ready, status: "True", lastTransitionTime: {{ Now | Quote }} }
---
apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata: { name: job-ends }
spec:
  resourceRef: { apiGroup: v1, kind: Pod }
  selector:
    matchExpressions:
      - { key: .metadata.deletionTimestamp, operator: DoesNotExist }
      - { key: .status.phase, operator: In, values: [Running] }
      - { key: '.metadata.ownerReferences.[].kind', operator: In, values: [Job] }
  delay: { durationMilliseconds: 1000 }
  next:
    statusTemplate: |
      {{ $now := Now }}
      {{ $failed := false }}
      {{ range .spec.containers }}{{ if hasSuffix ":failing" .image }}{{ $failed = true }}{{ end }}{{ end }}
      phase: {{ if $failed }}Failed{{ else }}Succeeded{{ end }}
      conditions:
      - { type: ContainersReady, status: "False", reason: PodCompleted, lastTransitionTime: {{ $now | Quote }} }
      - { type: Ready, status: "False", reason: PodCompleted, lastTransitionTime: {{ $now | Quote }} }
      containerStatuses:
      {{ range .spec.containers }}
      - name: {{ .name | Quote }}
        image: {{ .image | Quote }}
        imageID: ""
        ready: false
        started: false
        restartCount: 0
        state:
          terminated:
            exitCode: {{ if hasSuffix ":failing" .image }}1{{ else }}0{{ end }}
            reason: {{ if hasSuffix ":failing" .image }}Error{{ else }}Completed{{ end }}
            startedAt: {{ $now | Quote }}
            finishedAt: {{ $now | Quote }}
      {{ end }}
---
apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata: { name: pod-goes }
spec:
  resourceRef: { apiGroup: v1, kind: Pod }
  selector:
    matchExpressions:
      - { key: .metadata.deletionTimestamp, operator: Exists }
  next:
    finalizers: { empty: true }
    delete: true
