# Settings of Pulsar's worker for a Geminga on this machine, without security. docs/guides/functions.md says what to add.
workerId: worker-1
workerHostname: localhost
workerPort: 6750
pulsarServiceUrl: pulsar://localhost:6650
pulsarWebServiceUrl: http://localhost:8080
pulsarFunctionsCluster: standalone

functionsWorkerServiceNarPackage: geminga.nar
functionsWorkerEnablePackageManagement: true

pulsarFunctionsNamespace: public/functions
functionMetadataTopicName: metadata
functionAssignmentTopicName: assignments
clusterCoordinationTopicName: coordinate
useCompactedMetadataTopic: true
topicCompactionFrequencySec: 1800

schedulerClassName: org.apache.pulsar.functions.worker.scheduler.RoundRobinScheduler
failureCheckFreqMs: 10000
rescheduleTimeoutMs: 30000
instanceLivenessCheckFreqMs: 30000
assignmentWriteMaxRetries: 60

functionRuntimeFactoryClassName: org.apache.pulsar.functions.runtime.thread.ThreadRuntimeFactory
functionRuntimeFactoryConfigs: {threadGroupName: functions}
downloadDirectory: download/pulsar_functions
connectorsDirectory: connectors
functionsDirectory: functions
