package broker

import (
	"google.golang.org/protobuf/reflect/protoreflect"

	"geminga/rpc/pulsarpb"
)

// Commands of transactions are answered with ERROR, NotAllowedError and the id of the request, which every client takes for
// a failed request. The Go client overlooks an error in TC_CLIENT_CONNECT_RESPONSE.
func handleUnsupported(c *conn, cmd *pulsarpb.BaseCommand) error {
	id, ok := requestID(cmd)
	if !ok {
		return c.violation("command without request id", "command", cmd.GetType().String())
	}
	c.fail(id, errNoTransactions)
	return nil
}

// NEW_TXN finds no coordinator. The Java client waits for this response and no other.
func handleNewTxn(c *conn, cmd *pulsarpb.BaseCommand) error {
	c.reply(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_NEW_TXN_RESPONSE.Enum(),
		NewTxnResponse: &pulsarpb.CommandNewTxnResponse{
			RequestId: new(cmd.NewTxn.GetRequestId()), TxnidMostBits: new(cmd.NewTxn.GetTcId()),
			Error: pulsarpb.ServerError_TransactionCoordinatorNotFound.Enum(), Message: new(errNoTransactions.Error()),
		},
	})
	return nil
}

// bodyOf returns the message of the command's type, or nil.
func bodyOf(cmd *pulsarpb.BaseCommand) protoreflect.ProtoMessage {
	m := cmd.ProtoReflect()
	f := m.Descriptor().Fields().ByNumber(protoreflect.FieldNumber(cmd.GetType()))
	if f == nil || f.Kind() != protoreflect.MessageKind || !m.Has(f) {
		return nil
	}
	return m.Get(f).Message().Interface()
}

// requestID finds the field request_id of whatever command cmd holds.
func requestID(cmd *pulsarpb.BaseCommand) (uint64, bool) {
	body := bodyOf(cmd)
	if body == nil {
		return 0, false
	}
	inner := body.ProtoReflect()
	id := inner.Descriptor().Fields().ByName("request_id")
	if id == nil || !inner.Has(id) {
		return 0, false
	}
	return inner.Get(id).Uint(), true
}
