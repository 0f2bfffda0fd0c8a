{{- define "orrery.labels" -}}
app.kubernetes.io/name: orrery
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- /* Helm reads each number of a values file as a float, and would print 20261228 as 2.0261228e+07. */}}
{{- define "orrery.text" -}}
{{- if and (kindIs "float64" .) (eq (floor .) .) }}{{ int64 . | quote }}{{ else }}{{ toString . | quote }}{{ end -}}
{{- end }}

{{- /* A tag that was read as a float may have lost digits: 1.10 and 1.1 are the same number. */}}
{{- define "orrery.image" -}}
{{- if kindIs "float64" .Values.image.tag }}
{{- fail "image.tag must be a string: put it in quotes" }}
{{- end -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{- /* Labels and annotations, whose values must be strings. */}}
{{- define "orrery.texts" -}}
{{- range $name, $value := . }}
{{ quote $name }}: {{ include "orrery.text" $value }}
{{- end }}
{{- end }}
