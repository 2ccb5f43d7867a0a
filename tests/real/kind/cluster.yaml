# Three workers in three zones. They share a folder, so that a volume can follow its pod; see storage.yaml.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
nodes:
  - role: control-plane
    extraMounts: [{hostPath: /tmp/kind-volumes, containerPath: /var/shared-volumes}]
  - role: worker
    labels: {topology.kubernetes.io/zone: zone-a}
    extraMounts: [{hostPath: /tmp/kind-volumes, containerPath: /var/shared-volumes}]
  - role: worker
    labels: {topology.kubernetes.io/zone: zone-b}
    extraMounts: [{hostPath: /tmp/kind-volumes, containerPath: /var/shared-volumes}]
  - role: worker
    labels: {topology.kubernetes.io/zone: zone-c}
    extraMounts: [{hostPath: /tmp/kind-volumes, containerPath: /var/shared-volumes}]
