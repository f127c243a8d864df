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
  name: logs
spec:
  config:
    min.insync.replicas: 1
