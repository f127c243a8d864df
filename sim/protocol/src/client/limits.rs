//! The limits of time and size that a producer's records can exceed. Each is named after its setting.

named_enum! {
    /// A setting that limits a wait in a producer.
    ///
    /// The variants are sorted by the name of the setting. That order breaks a tie between equal timeouts.
    pub enum ProducerTimeout: "timeout" {
        /// librdkafka's wait for the broker's API versions.
        ApiVersions = "api.version.request.timeout.ms",
        /// The whole life of a batch, with its retries.
        Delivery = "delivery.timeout.ms",
        /// The wait of a record in `KafkaProducer.send`.
        MaxBlock = "max.block.ms",
        /// The wait for a response. A client without a delivery timeout also expires batches by it.
        Request = "request.timeout.ms",
        /// One attempt to connect.
        ConnectionSetup = "socket.connection.setup.timeout.ms",
        /// librdkafka's wait for a response.
        Socket = "socket.timeout.ms",
    }
}

named_enum! {
    /// A setting that limits the size of a record, a batch or a request.
    pub enum SizeLimit: "size limit" {
        /// The producer's whole buffer.
        Buffer = "buffer.memory",
        /// The largest batch that a topic accepts.
        Message = "max.message.bytes",
        /// The largest request that a producer sends.
        ProducerRequest = "max.request.size",
        /// One segment of the log.
        Segment = "segment.bytes",
        /// The largest request that a broker reads.
        BrokerRequest = "socket.request.max.bytes",
    }
}
