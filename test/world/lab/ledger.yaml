# One SQLite file that gets a row each second. Each committed row is noted on the host, because no log is collected while k0s is stopped.
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: ledger }
spec:
  serviceName: ledger
  selector: { matchLabels: { app: ledger } }
  template:
    metadata: { labels: { app: ledger } }
    spec:
      containers:
        - name: ledger
          image: docker.io/library/lab-redis:1
          command:
            - sh
            - -c
            - |
              trap exit TERM
              while :; do
                t=$(date +%s)
                sqlite3 /data/db "create table if not exists rows(t); insert into rows values($t)" 2>/dev/null && echo $t >>/acknowledged/rows
                sleep 1
              done
          volumeMounts: [{ name: data, mountPath: /data }, { name: acknowledged, mountPath: /acknowledged }]
      volumes: [{ name: acknowledged, hostPath: { path: /srv/ledger, type: DirectoryOrCreate } }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], storageClassName: local-path, resources: { requests: { storage: 4Gi } } }
