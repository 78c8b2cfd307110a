apiVersion: k0sctl.k0sproject.io/v1beta1
kind: Cluster
metadata:
  name: prod
spec:
  hosts:
    - role: controller+worker
      ssh: { address: 10.77.0.11, user: root, keyPath: ~/.ssh/id_ed25519 }
  k0s:
    config:
      spec:
        network:
          # Several controllers need a load balancer, or `kubectl logs` and `kubectl exec` fail.
          nodeLocalLoadBalancing: { enabled: true }
