# Runs a fixed number of agents in the network of the pods. Members are named serf-0, serf-1 and so on.
# Other pods reach metrics and health checks at http://serf-0.serf:7380/metrics, /readyz and /livez.
# Members and events need a token (auth_tokens_file), even for a proxy in the pod.
#
#     serf keygen >gossip.key && kubectl create secret generic serf --from-file=gossip.key
#     kubectl apply -f kubernetes-statefulset.yaml
#     kubectl exec serf-0 -- serf members
#
# Replace serf:VERSION by the name of the image in your registry. The pods meet the
# Pod Security level restricted. Each pod gets a volume from the default storage class.
apiVersion: v1
kind: Service
metadata: {name: serf}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # otherwise the first agents wait for each other
  selector: {app: serf}
  ports:
  - {name: gossip, port: 7946}
  - {name: gossip-udp, port: 7946, protocol: UDP}
  - {name: http, port: 7380}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: serf, labels: {app: serf}}
spec:
  serviceName: serf
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: serf}}
  template:
    metadata: {labels: {app: serf}}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 15
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: serf
        image: serf:VERSION
        env:
        - {name: SERF_AGENT_NODE_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: SERF_AGENT_RETRY_JOIN, value: dns+serf}
        - {name: SERF_AGENT_LEAVE_ON_TERMINATE, value: "true"}
        - {name: SERF_AGENT_ENCRYPT_KEY_FILE, value: /etc/serf-key/gossip.key}
        - {name: SERF_AGENT_SNAPSHOT_PATH, value: /var/lib/serf/snapshot} # the values are saved next to it
        - {name: SERF_AGENT_HTTP_ADDR, value: "0.0.0.0:7380"}
        - {name: SERF_AGENT_HTTP_HOSTS, value: "*.serf"}
        - {name: SERF_AGENT_HTTP_ANONYMOUS, value: metrics}
        readinessProbe: {httpGet: {port: 7380, path: /readyz}, periodSeconds: 5}
        livenessProbe:
          httpGet: {port: 7380, path: /livez}
          periodSeconds: 10
          timeoutSeconds: 2
          failureThreshold: 6
        # A CPU limit would make the agent miss probes.
        resources:
          requests: {cpu: 10m, memory: 32Mi}
          limits: {memory: 256Mi}
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        volumeMounts: [{name: key, mountPath: /etc/serf-key, readOnly: true}, {name: state, mountPath: /var/lib/serf}]
      volumes:
      - {name: key, secret: {secretName: serf, defaultMode: 0440}}
  volumeClaimTemplates:
  - metadata: {name: state}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
