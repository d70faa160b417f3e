# Runs one agent on each node, in the network of the node. Members are named after the nodes and have
# their addresses. Port 7946 must be free there; Docker Swarm and MetalLB use the same one.
# Other processes of the node get only metrics and health checks, at 127.0.0.1:7380.
#
#     serf keygen >gossip.key && kubectl create secret generic serf --from-file=gossip.key
#     kubectl apply -f kubernetes.yaml
#     kubectl exec daemonset/serf -- serf members
#
# Replace serf:VERSION by the name of the image in your registry. It needs a namespace
# with the Pod Security level privileged.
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
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: serf, labels: {app: serf}}
spec:
  selector: {matchLabels: {app: serf}}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 1}}
  template:
    metadata: {labels: {app: serf}}
    spec:
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 15
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      nodeSelector: {kubernetes.io/os: linux}
      tolerations: [{operator: Exists}]
      containers:
      - name: serf
        image: serf:VERSION
        env:
        - {name: SERF_AGENT_NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
        - {name: SERF_AGENT_BIND, value: "[$(HOST_IP)]"} # IPv6 addresses need the brackets
        - {name: SERF_AGENT_RETRY_JOIN, value: dns+serf}
        - {name: SERF_AGENT_LEAVE_ON_TERMINATE, value: "true"}
        - {name: SERF_AGENT_ENCRYPT_KEY_FILE, value: /etc/serf-key/gossip.key}
        - {name: SERF_AGENT_SNAPSHOT_PATH, value: /var/lib/serf/snapshot} # the values are saved next to it
        - {name: SERF_AGENT_HTTP_ADDR, value: "127.0.0.1:7380"}
        - {name: SERF_AGENT_HTTP_ANONYMOUS, value: metrics}
        - {name: SERF_AGENT_RPC_ADDR, value: "unix:///run/serf/serf.sock"}
        readinessProbe: {httpGet: {host: 127.0.0.1, port: 7380, path: /readyz}, periodSeconds: 5}
        livenessProbe:
          httpGet: {host: 127.0.0.1, port: 7380, path: /livez}
          periodSeconds: 10
          timeoutSeconds: 2
          failureThreshold: 6
        # A CPU limit would make the agent miss probes.
        resources:
          requests: {cpu: 10m, memory: 32Mi}
          limits: {memory: 256Mi}
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        volumeMounts:
        - {name: key, mountPath: /etc/serf-key, readOnly: true}
        - {name: run, mountPath: /run/serf}
        - {name: state, mountPath: /var/lib/serf}
      volumes:
      - {name: key, secret: {secretName: serf, defaultMode: 0440}}
      - {name: run, emptyDir: {}}
      - {name: state, emptyDir: {}} # is deleted with the pod
