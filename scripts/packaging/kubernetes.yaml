# Three peers. Replace the image with the one that you built from the Containerfile.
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
      containers:
        - name: canopyd
          image: canopy
          imagePullPolicy: IfNotPresent
          args:
            - --advertise=$(CANOPY_NAME).canopy:7400
            - --join=canopy-0.canopy:7400
            - --join=canopy-1.canopy:7400
            - --join=canopy-2.canopy:7400
            - --data=/var/lib/canopy/data
            - --http=0.0.0.0:7480
          env:
            - name: CANOPY_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          ports:
            - {name: peers, containerPort: 7400}
            - {name: http, containerPort: 7480}
          # Opening a large store takes time, so liveness counts only after the first answer.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 5
            failureThreshold: 120
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
          resources:
            requests: {cpu: 250m, memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/canopy}
            - {name: control, mountPath: /run/canopy}
      volumes:
        - {name: control, emptyDir: {}}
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
