apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  template:
    spec:
      containers:
        - name: web
          args:
            - --https-cert=/certs/web/tls.crt
            - --https-key=/certs/web/tls.key
          env:
            - {name: FLOTILLA_CA, value: /certs/admin/ca.crt}
            - {name: FLOTILLA_CERT, value: /certs/admin/tls.crt}
            - {name: FLOTILLA_KEY, value: /certs/admin/tls.key}
          startupProbe: {httpGet: {scheme: HTTPS}}
          readinessProbe: {httpGet: {scheme: HTTPS}}
          livenessProbe: {httpGet: {scheme: HTTPS}}
          volumeMounts:
            - {name: web-tls, mountPath: /certs/web, readOnly: true}
            - {name: admin-tls, mountPath: /certs/admin, readOnly: true}
      volumes:
        - name: web-tls
          secret: {secretName: web-tls, defaultMode: 0440}
        - name: admin-tls
          secret: {secretName: admin-tls, defaultMode: 0440}
