package main

import (
	"fmt"
	"math/rand/v2"
)

type order struct {
	ID       string `avro:"id"`
	Customer string `avro:"customer"`
	Product  string `avro:"product"`
	Quantity int    `avro:"quantity"`
	Cents    int    `avro:"cents"`
}

const orderSchema = `{"type": "record", "name": "Order", "namespace": "shop", "fields": [
	{"name": "id", "type": "string"},
	{"name": "customer", "type": "string"},
	{"name": "product", "type": "string"},
	{"name": "quantity", "type": "int"},
	{"name": "cents", "type": "int"}]}`

type click struct {
	Customer string `avro:"customer"`
	Page     string `avro:"page"`
}

const clickSchema = `{"type": "record", "name": "Click", "namespace": "shop", "fields": [
	{"name": "customer", "type": "string"},
	{"name": "page", "type": "string"}]}`

type product struct {
	name  string
	cents int
}

func randomProduct() product {
	all := []product{{"green-tea", 450}, {"black-tea", 390}, {"teapot", 2900}, {"cup", 850}, {"strainer", 320}}
	return all[rand.N(len(all))]
}

func randomCustomer() string { return fmt.Sprintf("customer-%03d", rand.N(200)) }

func randomOrder() order {
	product := randomProduct()
	quantity := 1 + rand.N(3)
	return order{
		ID:       fmt.Sprintf("order-%08x", rand.Uint32()),
		Customer: randomCustomer(),
		Product:  product.name,
		Quantity: quantity,
		Cents:    quantity * product.cents,
	}
}

func randomClick() click {
	return click{Customer: randomCustomer(), Page: "/products/" + randomProduct().name}
}
