# Pods whose volumes are still mounted when w1 is reset: a StatefulSet whose disruption budget blocks its eviction,
# and a DaemonSet.
apiVersion: v1
kind: PersistentVolume
metadata: { name: db }
spec:
  capacity: { storage: 1Gi }
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Retain
  local: { path: /srv/volumes/db }
  nodeAffinity:
    required: { nodeSelectorTerms: [{ matchExpressions: [{ key: zone, operator: In, values: [a] }] }] }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db, namespace: default }
spec:
  serviceName: db
  selector: { matchLabels: { tier: db } }
  template:
    metadata: { labels: { app: storage, tier: db } }
    spec:
      automountServiceAccountToken: false
      containers:
        - { name: app, image: lab-app:1, imagePullPolicy: Never, volumeMounts: [{ name: data, mountPath: /data }] }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: db, namespace: default }
spec:
  minAvailable: 1
  selector: { matchLabels: { tier: db } }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: collector, namespace: default }
spec:
  selector: { matchLabels: { tier: collector } }
  template:
    metadata: { labels: { app: storage, tier: collector } }
    spec:
      automountServiceAccountToken: false
      nodeSelector: { zone: a }
      volumes: [{ name: data, hostPath: { path: /srv/volumes } }]
      containers:
        - name: app
          image: lab-app:1
          imagePullPolicy: Never
          # The container keeps running after SIGTERM.
          env: [{ name: GRACE, value: 10m }]
          # The kubelet bind-mounts a subPath below its own directory.
          volumeMounts: [{ name: data, mountPath: /data, subPath: collector }]
