# Three peers with TLS, which serve NATS, HTTP, SQS and SNS at canopy-clients.NAMESPACE.svc.
# Create the secrets as docs/containers.md shows, and replace the image with your registry's copy.
apiVersion: v1
kind: Service
metadata:
  name: canopy-clients
spec:
  selector: {app: canopy}
  ports:
    - {name: nats, port: 4222}
    - {name: https, port: 7480}
    - {name: gateway, port: 9324}
---
apiVersion: v1
kind: Service
metadata:
  name: canopy
spec:
  clusterIP: None
  # Peers must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {app: canopy}
  ports:
    - {name: peers, port: 7400}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: canopy
spec:
  serviceName: canopy
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: canopy}
  template:
    metadata:
      labels: {app: canopy}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Different nodes, as far as there are enough of them.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app: canopy}
      securityContext:
        runAsNonRoot: true
        fsGroup: 7400
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      terminationGracePeriodSeconds: 90
      containers:
        - name: canopyd
          image: localhost/canopy
          imagePullPolicy: IfNotPresent
          args:
            # Volumes keep their cluster's name: write `canopy` here if they began without it.
            - --cluster=$(POD_NAMESPACE)
            - --listen=[::]:7400
            - --advertise=$(CANOPY_NAME).canopy.$(POD_NAMESPACE).svc:7400
            - --join=canopy-0.canopy.$(POD_NAMESPACE).svc:7400
            - --join=canopy-1.canopy.$(POD_NAMESPACE).svc:7400
            - --join=canopy-2.canopy.$(POD_NAMESPACE).svc:7400
            - --data=/var/lib/canopy/data
            - --group-operators=anyone
            - --auto-reload
            - --secret-file=/etc/canopy/cluster/secret
            - --http=[::]:7480
            - --http-token-file=/etc/canopy/secrets/tokens
            - --http-certificate=/etc/canopy/secrets/server.pem
            - --http-key=/etc/canopy/secrets/server.key
            - --nats=[::]:4222
            - --nats-no-advertise
            - --nats-certificate=/etc/canopy/secrets/server.pem
            - --nats-key=/etc/canopy/secrets/server.key
            - --gateway=[::]:9324
            - --credentials=/etc/canopy/secrets/credentials
            - --gateway-certificate=/etc/canopy/secrets/server.pem
            - --gateway-key=/etc/canopy/secrets/server.key
            # For replicated queues, add --storage=postgresql://...
          env:
            - name: CANOPY_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
          ports:
            - {name: peers, containerPort: 7400}
            - {name: http, containerPort: 7480}
            - {name: nats, containerPort: 4222}
            - {name: gateway, containerPort: 9324}
          # Opening a large store takes time, so liveness counts only after the first answer.
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTPS}
            periodSeconds: 5
            failureThreshold: 120
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: "/readyz?seeds=majority", port: http, scheme: HTTPS}
          # The daemon keeps serving until the Service has stopped sending it clients.
          lifecycle:
            preStop:
              exec: {command: [sleep, "5"]}
          resources:
            requests: {cpu: 250m, memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/canopy}
            - {name: control, mountPath: /run/canopy}
            - {name: cluster, mountPath: /etc/canopy/cluster, readOnly: true}
            - {name: secrets, mountPath: /etc/canopy/secrets, readOnly: true}
      volumes:
        - {name: control, emptyDir: {}}
        - {name: cluster, secret: {secretName: canopy-cluster, defaultMode: 0440}}
        - {name: secrets, secret: {secretName: canopy, defaultMode: 0440}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: canopy
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: canopy}
