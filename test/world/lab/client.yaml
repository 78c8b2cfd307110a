# A Service behind a disruption budget, and a client on every worker that requests it by name three times a second.
# Both request CPU, or they starve while all machines import an image bundle on the same cores.
apiVersion: apps/v1
kind: Deployment
metadata: { name: web, namespace: default }
spec:
  replicas: 3
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      # httpd ignores SIGTERM, so it keeps serving while kube-proxy removes its endpoint.
      terminationGracePeriodSeconds: 8
      tolerations: [{ key: node-role.kubernetes.io/control-plane, operator: Exists }]
      containers:
        - name: web
          image: lab-tools:1
          imagePullPolicy: Never
          resources: { requests: { cpu: 400m } }
          command: [sh, -c, "echo hello > /run/index.html; exec httpd -f -p 8080 -h /run"]
          readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 2, timeoutSeconds: 5 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: web, namespace: default }
spec:
  minAvailable: 2
  selector: { matchLabels: { app: web } }
---
apiVersion: v1
kind: Service
metadata: { name: web, namespace: default }
spec:
  selector: { app: web }
  ports: [{ port: 80, targetPort: 8080 }]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: client, namespace: default }
spec:
  selector: { matchLabels: { app: client } }
  template:
    metadata: { labels: { app: client } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: client
          image: lab-tools:1
          imagePullPolicy: Never
          resources: { requests: { cpu: 400m } }
          command:
            - sh
            - -c
            - |
              request() { timeout 10 wget -q -O - http://web 2>&1 || echo failed; }
              until [ "$(request)" = hello ]; do sleep 1; done
              while sleep 0.3; do echo $(request); done
