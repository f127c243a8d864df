# Only `spec.kafka.config` has settings of the brokers.
apiVersion: kafka.strimzi.io/v1beta2
kind: Kafka
metadata:
  name: shop
spec:
  kafka:
    config:
      min.insync.replicas: 2
      replica.lag.time.max.ms: 60000
  cruiseControl:
    config:
      request.timeout.ms: 1000
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata:
  name: orders
spec:
  config:
    min.insync.replicas: 1
    retention.ms: 86400000
    unclean.leader.election.enable: false
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata:
  name: logs
spec:
  config:
    unclean.leader.election.enable: true
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata:
  name: events
spec:
  partitions: 3
