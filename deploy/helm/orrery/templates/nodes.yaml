apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- include "orrery.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-peers
  replicas: {{ .Values.nodes }}
  podManagementPolicy: Parallel
  # A node that fails soon after it has become ready stops the rollout too.
  minReadySeconds: 30
  selector:
    matchLabels: {{- include "orrery.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "orrery.labels" . | nindent 8 }}
        {{- include "orrery.texts" .Values.podLabels | indent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- include "orrery.texts" . | indent 8 }}
      {{- end }}
    spec:
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ include "orrery.text" . }}
      {{- end }}
      # A service named orrery would set ORRERY_PORT, which is also a flag's variable.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ add 60 .Values.drainSeconds }}
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: { type: RuntimeDefault } }
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      tolerations: {{ toJson .Values.tolerations }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      topologySpreadConstraints:
        {{- range .Values.topologyKeys }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "orrery.labels" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: node
          image: {{ include "orrery.image" . | quote }}
          args:
            - node
            - --json
            - --cluster=/etc/orrery/region.json
            - --data=/data
            - --host=0.0.0.0
            - --advertise=$(POD_NAME).{{ .Release.Name }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
            {{- if .Values.requireTls }}
            - --require-tls
            {{- else }}
            - --no-require-tls
            {{- end }}
            {{- if .Values.metrics.enabled }}
            - --management-host=0.0.0.0
            - --management-port={{ int .Values.metrics.port }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ include "orrery.text" . }}
            {{- end }}
          {{- if .Values.metrics.enabled }}
          ports:
            - { name: metrics, containerPort: {{ int .Values.metrics.port }} }
          {{- end }}
          envFrom: {{ toJson .Values.extraEnvFrom }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            # Empty unless the pod has this label.
            - name: ORRERY_ZONE
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" }
            - name: ORRERY_LOG
              valueFrom:
                secretKeyRef: { name: {{ include "orrery.text" .Values.secretName }}, key: log }
            {{- if .Values.objects.url }}
            - { name: ORRERY_OBJECTS, value: {{ quote .Values.objects.url }} }
            {{- $keys := list "AZURE_STORAGE_CONNECTION_STRING" }}
            {{- if not (hasPrefix "azblob:" .Values.objects.url) }}
            {{- $keys = list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
            - { name: AWS_ENDPOINT_URL, value: {{ required "objects.url needs objects.endpoint" .Values.objects.endpoint | quote }} }
            - { name: AWS_REGION, value: {{ required "objects.url needs objects.region" .Values.objects.region | quote }} }
            {{- end }}
            {{- if and (not .Values.objects.secretName) (or .Values.serviceAccountName .Values.extraEnv .Values.extraEnvFrom) }}
            {{- $keys = list }}
            {{- end }}
            {{- range $keys }}
            - name: {{ . }}
              valueFrom:
                secretKeyRef: { name: {{ required "objects.url needs objects.secretName" $.Values.objects.secretName | quote }}, key: {{ . }} }
            {{- end }}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          lifecycle:
            # Kubernetes goes on routing to a pod for some seconds after it has begun to stop it.
            preStop:
              exec: { command: [sleep, {{ include "orrery.text" .Values.drainSeconds }}] }
          # /warm holds a rollout until the node has reached its log and its shards have settled. Unlike /ready
          # it then keeps passing: a node without a leader must stay reachable, to send clients to the next region.
          readinessProbe:
            httpGet: { path: /warm, port: 8081 }
            periodSeconds: 1
            failureThreshold: 2
          startupProbe:
            httpGet: { path: /alive, port: 8081 }
            periodSeconds: 1
            failureThreshold: 120
          # A frozen node holds its clients' connections until it is killed, and cannot act on SIGTERM.
          livenessProbe:
            httpGet: { path: /alive, port: 8081 }
            periodSeconds: 1
            timeoutSeconds: 2
            failureThreshold: 2
            terminationGracePeriodSeconds: 1
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            - { name: credentials, mountPath: /etc/orrery, readOnly: true }
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: credentials
          secret: { secretName: {{ include "orrery.text" .Values.secretName }}, defaultMode: 0440 }
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ include "orrery.text" . }}
        {{- end }}
        resources:
          requests: { storage: {{ include "orrery.text" .Values.storage.size }} }
