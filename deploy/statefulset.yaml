# Three nodes. Needs Kubernetes 1.28 or later, for the pod index label.
# Clients in the Kubernetes cluster connect to kafka:9092 with SASL_PLAINTEXT and SCRAM-SHA-256, and log in as "admin".
# Push the image to your registry, set its name below, and create the cluster secret, the admin key and the password:
#   kubectl create secret generic kafka --from-literal=cluster="$(openssl rand -hex 24)" \
#     --from-literal=admin="$(openssl rand -hex 24)" --from-literal=password="$(openssl rand -hex 24)"
apiVersion: v1
kind: Service
metadata: { name: kafka }
spec:
  selector: { app: kafka }
  ports: [{ name: kafka, port: 9092 }]
---
apiVersion: v1
kind: Service
metadata: { name: kafka-nodes }
spec:
  clusterIP: None
  # A node becomes ready only after it has reached the others.
  publishNotReadyAddresses: true
  selector: { app: kafka }
  ports: [{ name: peers, port: 9093 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: kafka }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: kafka } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: kafka }
spec:
  serviceName: kafka-nodes
  replicas: 3
  # A new cluster needs all of its nodes at once.
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: kafka } }
  template:
    metadata: { labels: { app: kafka } }
    spec:
      securityContext: { runAsNonRoot: true, fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: kafka } }
      containers:
        - name: kafka
          image: registry.example.com/chronik-effect:0.3.0
          # For a continuous backup (docs/backup.md), a Secret with CHRONIK_ARCHIVE, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY:
          # envFrom: [{ secretRef: { name: kafka-archive } }]
          env:
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: KAFKA_NODE_ID, valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } } }
            - { name: KAFKA_CONTROLLER_QUORUM_VOTERS, value: "0@kafka-0.kafka-nodes:9093,1@kafka-1.kafka-nodes:9093,2@kafka-2.kafka-nodes:9093" }
            - { name: KAFKA_CONTROLLER_LISTENER_NAMES, value: "CONTROLLER" }
            - { name: KAFKA_LISTENERS, value: "CLIENTS://:9092,CONTROLLER://:9093" }
            - { name: KAFKA_LISTENER_SECURITY_PROTOCOL_MAP, value: "CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT" }
            - { name: KAFKA_ADVERTISED_LISTENERS, value: "CLIENTS://kafka-$(KAFKA_NODE_ID).kafka-nodes.$(NAMESPACE).svc:9092" }
            - { name: KAFKA_DEFAULT_REPLICATION_FACTOR, value: "3" }
            - { name: KAFKA_MIN_INSYNC_REPLICAS, value: "2" }
            - { name: KAFKA_SASL_ENABLED_MECHANISMS, value: "SCRAM-SHA-256,SCRAM-SHA-512" }
            - { name: KAFKA_CLIENT_USERS, value: "admin" }
            - { name: KAFKA_CLIENT_PASSWORDS_FILE, value: "/etc/kafka/secrets/password" }
            - { name: KAFKA_AUTHORIZER_CLASS_NAME, value: "standard" }
            - { name: KAFKA_SUPER_USERS, value: "User:admin" }
            - { name: CHRONIK_CLUSTER_SECRET_FILE, value: "/etc/kafka/secrets/cluster" }
            - { name: CHRONIK_ADMIN_KEY_FILE, value: "/etc/kafka/secrets/admin" }
            - { name: CHRONIK_ADMIN_HOST, value: "0.0.0.0" }
            # For the commands that "kubectl exec" runs.
            - { name: CHRONIK_USER, value: "admin" }
            - { name: CHRONIK_PASSWORD_FILE, value: "/etc/kafka/secrets/password" }
          ports: [{ name: kafka, containerPort: 9092 }, { name: admin, containerPort: 9644 }]
          # The node derives its memory budgets from the limit. It has no CPU limit, because a throttled node misses heartbeats.
          resources: { requests: { cpu: "1", memory: 1Gi }, limits: { memory: 1Gi } }
          # Recovery after a crash may take minutes.
          startupProbe: { httpGet: { path: /health, port: admin }, periodSeconds: 5, failureThreshold: 120 }
          livenessProbe: { httpGet: { path: /health, port: admin }, timeoutSeconds: 5, failureThreshold: 6 }
          # Passes once the node has caught up after its start, so a rolling update or a drain stops the next pod only then.
          readinessProbe: { httpGet: { path: /caught-up, port: admin }, timeoutSeconds: 5 }
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts:
            - { name: data, mountPath: /var/lib/kafka/data }
            - { name: secrets, mountPath: /etc/kafka/secrets, readOnly: true }
      volumes: [{ name: secrets, secret: { secretName: kafka, defaultMode: 0440 } }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Gi } } }
