<!-- The levels and the layout in the `config` folder of Kafka 2.6 and later. Each node writes one file. -->
<Configuration status="ERROR" shutdownHook="disable">
  <Appenders>
    <File name="file" fileName="${sys:isrlab.log}">
      <PatternLayout pattern="[%d] %p %m (%c)%n"/>
    </File>
  </Appenders>
  <Loggers>
    <Root level="INFO">
      <AppenderRef ref="file"/>
    </Root>
    <!-- The ZooKeeper controller. The KRaft controller is in another package. -->
    <Logger name="kafka.controller" level="TRACE"/>
    <Logger name="kafka.request.logger" level="WARN"/>
    <Logger name="kafka.network.RequestChannel$" level="WARN"/>
  </Loggers>
</Configuration>
