# kind's volumes stay on one Kubernetes node, which blocks a drain. With these settings, only the class `local` behaves that way.
# Use server-side apply, which keeps the other keys of the ConfigMap.
apiVersion: v1
kind: ConfigMap
metadata: {name: local-path-config, namespace: local-path-storage}
data:
  config.json: |
    {"storageClassConfigs": {
      "standard": {"sharedFileSystemPath": "/var/shared-volumes"},
      "local": {"nodePathMap": [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": ["/var/local-path-provisioner"]}]}
    }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local}
provisioner: rancher.io/local-path
volumeBindingMode: WaitForFirstConsumer
