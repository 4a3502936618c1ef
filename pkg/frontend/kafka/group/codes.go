package group

// Code is an error code of Kafka's protocol.
type Code int16

// The codes that groups answer.
const (
	OK                        Code = 0
	OffsetMetadataTooLarge    Code = 12
	CoordinatorLoading        Code = 14
	IllegalGeneration         Code = 22
	InconsistentGroupProtocol Code = 23
	InvalidGroupID            Code = 24
	UnknownMemberID           Code = 25
	InvalidSessionTimeout     Code = 26
	RebalanceInProgress       Code = 27
	InvalidRequest            Code = 42
	InvalidTransactionState   Code = 48
	NonEmptyGroup             Code = 68
	GroupIDNotFound           Code = 69
	MemberIDRequired          Code = 79
	GroupMaxSizeReached       Code = 81
	FencedInstanceID          Code = 82
	GroupSubscribedToTopic    Code = 86
	FencedMemberEpoch         Code = 110
	UnreleasedInstanceID      Code = 111
	UnsupportedAssignor       Code = 112
	StaleMemberEpoch          Code = 113
)

// HasSubscriptions is no code of Kafka's. It says that a share group cannot be deleted before its subscriptions are.
const HasSubscriptions Code = -932
