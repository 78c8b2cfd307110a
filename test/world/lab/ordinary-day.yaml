# Three applications with something slightly wrong.
apiVersion: apps/v1
kind: Deployment
metadata: { name: crashing }
spec:
  selector: { matchLabels: { app: crashing } }
  template:
    metadata: { labels: { app: crashing } }
    spec:
      containers: [{ name: app, image: lab-tools:1, command: [sh, -c, "sleep 5; exit 1"] }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: held }
spec:
  selector: { matchLabels: { app: held } }
  template:
    metadata: { labels: { app: held }, finalizers: [example.com/never-removed] }
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{ name: app, image: lab-tools:1, command: [sleep, inf] }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: slow }
spec:
  selector: { matchLabels: { app: slow } }
  template:
    metadata: { labels: { app: slow } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: app
          image: lab-tools:1
          command: [sh, -c, "sleep 360; : >/dev/shm/ready; sleep inf"]
          readinessProbe: { exec: { command: [sh, -c, "test -e /dev/shm/ready"] }, timeoutSeconds: 10 }
