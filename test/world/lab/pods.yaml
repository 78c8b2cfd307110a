# The lab's workloads: a Deployment with a disruption budget, and a DaemonSet.
apiVersion: apps/v1
kind: Deployment
metadata: { name: shop, namespace: default }
spec:
  replicas: 3
  selector: { matchLabels: { app: shop } }
  template:
    metadata: { labels: { app: shop } }
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 5
      # The pods must not tolerate every taint, or they would be scheduled on cordoned Nodes.
      tolerations: [{ key: node-role.kubernetes.io/control-plane, operator: Exists }]
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              preference: { matchExpressions: [{ key: zone, operator: In, values: [a] }] }
      containers: [{ name: app, image: lab-app:1, imagePullPolicy: Never }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: shop, namespace: default }
spec:
  minAvailable: 2
  selector: { matchLabels: { app: shop } }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: agent, namespace: default }
spec:
  selector: { matchLabels: { app: agent } }
  template:
    metadata: { labels: { app: agent } }
    spec:
      automountServiceAccountToken: false
      tolerations: [{ operator: Exists }]
      containers: [{ name: app, image: lab-app:1, imagePullPolicy: Never }]
